# Tests each push, and builds and tries its packages on all platforms. For a tag, it also drafts a release with them.
name: release

on:
  push:
  workflow_dispatch:

concurrency:
  group: ${{ github.ref }}
  cancel-in-progress: true

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  dlls:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
      - run: SHOAL_INSTALL=yes ./shoal kernels windows
      - uses: actions/upload-artifact@v4
        with:
          name: dlls
          path: shoal-kernels/windows-x86_64

  unit:
    needs: dlls
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, macos-15, windows-2025]
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: "25"
          cache: maven
      - if: runner.os == 'Windows'
        uses: actions/download-artifact@v5
        with:
          name: dlls
          path: native-bridge/target/classes/native/windows-x86_64
      - if: runner.os == 'macOS' # Its loopback has one address, and tests need several.
        run: for host in {2..254}; do sudo ifconfig lo0 alias "127.0.0.$host"; done
      - run: .ci/unit.sh

  # The runtime and the AOT caches can only be made on their own platform.
  package:
    needs: dlls
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15, macos-15-intel, windows-2025]
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: "25"
          cache: maven
      - if: runner.os == 'Windows'
        uses: actions/download-artifact@v5
        with:
          name: dlls
          path: native-bridge/target/classes/native/windows-x86_64
      - run: ./shoal package ${{ github.event_name == 'push' && github.ref_type != 'tag' && '--quick' || '--release' }}
      - name: Run demo, up, join and run from the package
        run: |
          shoal=target/package/shoal/bin/shoal
          [ "$RUNNER_OS" != Windows ] || shoal=target/package/shoal/shoal.exe
          "$shoal" demo --tokens 24
          .ci/machines.sh "$shoal"
      - uses: actions/upload-artifact@v4
        with:
          name: packages-${{ matrix.runner }}
          path: |
            target/dist/shoal*.tar*
            target/dist/shoal*.zip
            target/dist/shoal*.deb
      - uses: actions/upload-artifact@v4
        with:
          name: kernels-${{ matrix.runner }}
          path: native-bridge/target/classes/native

  catalogue:
    if: github.ref_type == 'tag' && startsWith(github.ref_name, 'v') || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: "25"
          cache: maven
      - run: ./shoal build
      - run: .ci/catalogue.py verticles/files/src/main/resources/hub/catalogue.txt ./shoal

  release:
    if: github.ref_type == 'tag' && startsWith(github.ref_name, 'v') || github.event_name == 'workflow_dispatch'
    needs: [unit, package] # The catalogue names strangers' files, and a change to one must not stop a release.
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: "25"
          cache: maven
      - uses: actions/download-artifact@v5
        with:
          pattern: kernels-*
          path: target/kernels
          merge-multiple: true
      - uses: actions/download-artifact@v5
        with:
          pattern: packages-*
          path: target/dist
          merge-multiple: true
      - name: Build one jar with the kernels of all platforms, and index the packages
        run: |
          SHOAL_KERNELS=$PWD/target/kernels ./shoal build
          version=$(./shoal --version | cut -d ' ' -f 2)
          if [ "$GITHUB_REF_TYPE" = tag ] && [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "The tag is $GITHUB_REF_NAME, but pom.xml says $version." >&2
            exit 1
          fi
          cp shoal.jar "target/dist/shoal-$version.jar"
          SHOAL_RELEASE_URL=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/v$version config/package/index.sh target/dist "$version"
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: target/dist
      - if: github.ref_type == 'tag'
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes target/dist/*
