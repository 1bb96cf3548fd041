# Runs the tests and the demo on the real systems, and builds the packages for a tag.
# This workflow has not run yet: it was only checked with actionlint.
name: CI

on:
  push:
    branches: [main]
    tags: ['v*']
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

env:
  CGO_ENABLED: '0'

defaults:
  run:
    shell: bash

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, windows-latest, macos-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
      - name: Build
        run: go build ./cmd/resonate
      - name: Demo
        run: cd "$RUNNER_TEMP" && "$GITHUB_WORKSPACE/resonate" demo -for 20s
      - name: Two passes to exFAT (Windows)
        if: runner.os == 'Windows'
        run: |
          printf '%s\r\n' "create vdisk file=$RUNNER_TEMP\\stick.vhdx maximum=2048 type=expandable" 'attach vdisk' \
            'create partition primary' 'format fs=exfat quick' 'assign letter=X' | diskpart
          .ci/two-passes ./resonate X:/shared
      - name: Two passes to exFAT (macOS)
        if: runner.os == 'macOS'
        run: |
          hdiutil create -size 2g -type SPARSE -fs ExFAT -volname STICK -attach "$RUNNER_TEMP/stick"
          .ci/two-passes ./resonate /Volumes/STICK/shared
      - name: Tests
        if: ${{ !cancelled() }}
        run: |
          # The usual directory is behind a link, and its path is too long for sockets. New files get the group of
          # their directory, which is wheel in /private/tmp.
          if [ "$RUNNER_OS" = macOS ]; then
            export TMPDIR=/private/tmp/t
            mkdir "$TMPDIR"
            chgrp "$(id -g)" "$TMPDIR"
          fi
          go test -tags slow -timeout 40m ./...

  freebsd:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: vmactions/freebsd-vm@v1
        with:
          envs: CGO_ENABLED
          usesh: true
          copyback: false
          prepare: pkg install -y bash git go
          run: |
            set -e
            export GOTOOLCHAIN=auto
            git config --global --add safe.directory "$PWD"
            go build -o /tmp/resonate ./cmd/resonate
            (cd /tmp && ./resonate demo -for 20s)
            go test -tags slow -timeout 40m ./...

  packages:
    if: github.ref_type == 'tag'
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the version comes from the tags
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
      - run: packaging/build
      - uses: actions/upload-artifact@v5
        with:
          name: packages
          path: dist/
          if-no-files-found: error
