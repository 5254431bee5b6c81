# Used by `make release`, which builds a snapshot and publishes nothing.
version: 2
project_name: holdfast
dist: bin/release

builds:
  - main: ./cmd/holdfast
    env: [CGO_ENABLED=0]
    goos: [linux, darwin]
    goarch: [amd64, arm64]
    flags: [-trimpath]
    ldflags: ["-s -w -X main.release=v{{ .Version }}"]
    mod_timestamp: "{{ .CommitTimestamp }}"

archives:
  - formats: [tar.gz]
    files: [LICENSE, README.md, CHANGELOG.md]

checksum:
  name_template: checksums.txt
  algorithm: sha256

changelog:
  disable: true # CHANGELOG.md is written by hand

release:
  github: {owner: holdfast-dev, name: holdfast}
