name: Test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  linux:
    name: ${{ matrix.runner }}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-dotnet@v5
        with:
          dotnet-version: 11.0.x
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - name: Run the analyzers, the tour and the short integration tests
        run: sudo --preserve-env env "PATH=$PATH" .ci/run
      - name: Keep the logs
        if: failure()
        run: sudo tar --create --gzip --file logs.tar.gz artifacts/test-results
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs-${{ matrix.runner }}
          path: logs.tar.gz

  etcd:
    name: newest etcd
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-dotnet@v5
        with:
          dotnet-version: 11.0.x
      - name: Install etcd's newest release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          cd "$RUNNER_TEMP"

          # The release that was published last can be a patch of an older series.
          tag=$(gh release list --repo etcd-io/etcd --exclude-pre-releases --json tagName --jq '.[].tagName' | sort -V | tail -n 1)
          gh release download "$tag" --repo etcd-io/etcd --pattern '*-linux-amd64.tar.gz' --pattern SHA256SUMS
          sha256sum --check --ignore-missing SHA256SUMS
          tar --extract --file etcd-*-linux-amd64.tar.gz --strip-components 1
          sudo install etcd etcdctl etcdutl /usr/local/bin
          etcd --version
      - name: Run the tests that depend on etcd
        run: sudo --preserve-env env "PATH=$PATH" ./build.sh test Tour Integration/Store Integration/Leadership Integration/Failover

  windows:
    name: Windows
    runs-on: windows-2025
    timeout-minutes: 30
    defaults:
      run:
        shell: pwsh
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-dotnet@v5
        with:
          # PowerShell 7.6 runs on .NET 10.
          dotnet-version: |
            10.0.x
            11.0.x
      - name: Install PowerShell 7.6
        run: dotnet tool install PowerShell --version 7.6.11 --tool-path artifacts/tools
      - name: Test the module without a cluster
        run: artifacts/tools/pwsh -NoProfile -File build.ps1 Test Cmdlets/Help Cmdlets/Conventions
