module github.com/holdfast-dev/holdfast/deploy/image

go 1.26.7

toolchain go1.26.10

require github.com/google/go-containerregistry v0.22.1
