#!/bin/bash
# next-version.sh: gives the Debian 13 hosts of bed.sh two more package repositories, which are kept with their image.
#
#   /opt/repository/trixie    an extension for their PostgreSQL 17
#   /opt/repository/sid       PostgreSQL 18 and the same extension, with the libraries that they need
set -euo pipefail

bash "$(dirname "$0")/package-source.sh" trixie trixie postgresql-17-cron
bash "$(dirname "$0")/package-source.sh" sid sid postgresql-18-cron
