name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yml

  build:
    # The agent needs the glibc that it was linked with. That of this system is the oldest that is supported.
    runs-on: ubuntu-22.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-dotnet@v5
        with:
          dotnet-version: 11.0.x
      - name: Compare the tag with the version
        run: grep --fixed-strings "<Version>${GITHUB_REF_NAME#v}</Version>" Directory.Build.props
      - run: ./build.sh release
      - name: Take the notes from the changelog
        run: |
          awk -v title="## ${GITHUB_REF_NAME#v}" '/^## / { selected = $0 == title; next } selected' CHANGELOG.md >artifacts/notes.md
          test -s artifacts/notes.md
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: |
            artifacts/release
            artifacts/notes.md

  publish:
    needs: [test, build]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
      HAS_GALLERY_KEY: ${{ secrets.PSGALLERY_API_KEY != '' }}
      HAS_NUGET_KEY: ${{ secrets.NUGET_API_KEY != '' }}
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: release
      - name: Publish the files on GitHub
        run: gh release create "$GITHUB_REF_NAME" release/* --verify-tag --title "PgCluster ${GITHUB_REF_NAME#v}" --notes-file notes.md
      - name: Publish the module in the PowerShell Gallery
        if: env.HAS_GALLERY_KEY == 'true'
        shell: pwsh
        env:
          API_KEY: ${{ secrets.PSGALLERY_API_KEY }}
        run: Publish-PSResource -NupkgPath "release/PgCluster.$($env:GITHUB_REF_NAME.TrimStart('v')).nupkg" -Repository PSGallery -ApiKey $env:API_KEY
      - name: Publish the libraries on NuGet
        if: env.HAS_NUGET_KEY == 'true'
        env:
          API_KEY: ${{ secrets.NUGET_API_KEY }}
        run: |
          for package in release/PgCluster.[A-Z]*.nupkg; do
            dotnet nuget push "$package" --source nuget.org --api-key "$API_KEY"
          done
