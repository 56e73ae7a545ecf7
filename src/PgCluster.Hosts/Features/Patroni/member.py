"""member.py PID ACTION: acts on the running Patroni with this process id, as its user and with its own configuration.

describe   prints one JSON object with the facts that an adoption needs
pause      pauses the cluster, and waits until this member has seen that
resume     resumes the cluster
wait       waits until this member responds, and holds the leader key if its server is the primary
"""

import json
import os
import socket
import sys
import time
from pathlib import Path
from typing import Any, Dict, List, Optional, Tuple
from urllib.parse import urlsplit

import urllib3
from patroni.config import Config
from patroni.request import PatroniRequest
from patroni.version import __version__

Json = Dict[str, Any]

ETCD_PORT = 2379
WAIT_SECONDS = 120


def load_config(pid: str) -> Config:
    """Patroni's own code merges the files and the environment of the process."""
    process = Path("/proc", pid)
    variables = (process / "environ").read_text().split("\0")
    os.environ.update(dict(variable.split("=", 1) for variable in variables if "=" in variable))
    os.chdir(process / "cwd")

    # The first two arguments are the interpreter and the program.
    arguments = (process / "cmdline").read_text().split("\0")[2:]
    return Config(next((argument for argument in arguments if argument and not argument.startswith("-")), ""))


def call(config: Config, method: str, path: str, body: Optional[str] = None) -> Tuple[int, str]:
    api = config["restapi"]
    scheme = "https" if api.get("certfile") else "http"
    addresses = [api.get("connect_address") or api["listen"]]
    if listen_address(config).startswith("0.0.0.0:"):
        # An allowlist may admit only the loopback address.
        addresses.append(listen_address(config).replace("0.0.0.0", "127.0.0.1"))

    for address in addresses:
        response = PatroniRequest(config, True).request(method, f"{scheme}://{address}{path}", body, timeout=10, retries=False)
        if response.status != 403:
            break
    return response.status, response.data.decode()


def get(config: Config, path: str) -> Json:
    status, text = call(config, "GET", path)

    # GET /patroni describes a member whose server is down with status 503.
    if status not in (200, 503):
        sys.exit(f"Patroni answered GET {path} with status {status}: {text}")
    answer: Json = json.loads(text)
    return answer


def listen_address(config: Config) -> str:
    host, port = str(config["restapi"]["listen"]).rsplit(":", 1)
    return f"{'0.0.0.0' if host in ('', '*') else host}:{port}"


def resolve(address: str) -> str:
    host = urlsplit("//" + address).hostname or ""
    found = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)
    return str(min(found, key=lambda entry: entry[0] != socket.AF_INET)[4][0])


def etcd_endpoints(etcd: Json) -> List[str]:
    listed = etcd.get("hosts") or etcd.get("host") or etcd.get("url") or etcd.get("proxy") or []
    endpoints = []
    for entry in listed.split(",") if isinstance(listed, str) else listed:
        entry = entry.strip()
        url = urlsplit(entry if "://" in entry else f"{etcd.get('protocol', 'http')}://{entry}")
        port = "" if url.port else f":{etcd.get('port', ETCD_PORT)}"
        endpoints.append(f"{url.scheme}://{url.netloc.rpartition('@')[2]}{port}")
    return endpoints


def describe_etcd(config: Config) -> Optional[Json]:
    etcd = config.get("etcd3") or config.get("etcd")
    if not etcd:
        return None

    files = {name: Path(etcd[name]).read_text() for name in ("cacert", "cert", "key") if etcd.get(name)}
    login = {name: str(etcd[name]) for name in ("username", "password") if etcd.get(name)}
    return {"endpoints": etcd_endpoints(etcd), **files, **login}


def describe(config: Config) -> Json:
    dynamic = get(config, "/config")
    config.set_dynamic_configuration(dynamic)
    server = config["postgresql"]
    return {
        "major_version": int(__version__.split(".")[0]),
        "name": config["name"],
        "scope": config["scope"],
        "namespace": config.get("namespace", "/service/"),
        "address": resolve(server.get("connect_address") or server["listen"].split(",")[0]),
        "listen": listen_address(config),
        "has_tls": bool(config["restapi"].get("certfile")),
        # Patroni checks the access before it rejects the missing body, so this request changes nothing.
        "access": call(config, "POST", "/switchover", "")[0],
        "is_citus": bool(config.get("citus")),
        "watchdog": str(config.get("watchdog", {}).get("mode", "automatic")),
        "callbacks": server.get("callbacks") or {},
        "hooks": [name for name in ("pre_promote", "before_stop") if server.get(name)],
        "replica_methods": server.get("create_replica_methods") or [],
        "use_slots": server.get("use_slots", True),
        "etcd": describe_etcd(config),
        "dynamic": dynamic,
        "cluster": get(config, "/cluster"),
    }


def change_pause(config: Config, is_paused: bool) -> None:
    status, text = call(config, "PATCH", "/config", json.dumps({"pause": is_paused or None}))

    # With 409, another member has changed the configuration at the same time. With 503, etcd has not responded.
    if status not in (200, 409, 503):
        sys.exit(f"Patroni answered PATCH /config with status {status}: {text}")


def set_pause(config: Config, is_paused: bool) -> None:
    deadline = time.monotonic() + WAIT_SECONDS
    problem = "the member has not seen the change"
    while time.monotonic() < deadline:
        try:
            if bool(get(config, "/config").get("pause")) != is_paused:
                change_pause(config, is_paused)
            elif bool(get(config, "/patroni").get("pause")) == is_paused:
                return
        except (urllib3.exceptions.HTTPError, ValueError) as error:
            # Patroni may be starting.
            problem = str(error)
        time.sleep(0.2)
    sys.exit(f"could not {'pause' if is_paused else 'resume'} Patroni: {problem}")


def wait_for_member(config: Config) -> None:
    deadline = time.monotonic() + WAIT_SECONDS
    while time.monotonic() < deadline:
        try:
            is_primary = get(config, "/patroni").get("role") in ("primary", "master")
            if not is_primary or call(config, "GET", "/leader")[0] == 200:
                return
        except (urllib3.exceptions.HTTPError, ValueError):
            # Patroni may be starting.
            pass
        time.sleep(0.2)
    sys.exit("Patroni does not respond, or does not lead although its server is the primary; see its journal")


def main(pid: str, action: str) -> None:
    urllib3.disable_warnings()
    config = load_config(pid)
    if action == "describe":
        print(json.dumps(describe(config)))
    elif action == "wait":
        wait_for_member(config)
    else:
        set_pause(config, action == "pause")


if __name__ == "__main__":
    try:
        main(sys.argv[1], sys.argv[2])
    except (OSError, urllib3.exceptions.HTTPError) as error:
        sys.exit(str(error))
