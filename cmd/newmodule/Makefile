IMAGE  ?= newmodule:devel
ARCH   ?= $(shell go env GOARCH)
DOCKER ?= $(shell for engine in docker podman; do $$engine info >/dev/null 2>&1 && echo $$engine && break; done)

.PHONY: run
run: ## run a node on 127.0.0.1:8080, and rebuild it on every change
	go run . dev

.PHONY: cluster
cluster: ## the same with three nodes, on 127.0.0.1:8080, :8180 and :8280
	go run . dev --nodes 3

.PHONY: test
test: ## run the tests
	go test ./...

# The program is compiled outside the container, because go.mod may refer to a clone of Holdfast.
.PHONY: image
image: ## build the container image IMAGE; without a running DOCKER, write it to bin/image.tar
	mkdir -p bin/image/data
	CGO_ENABLED=0 GOOS=linux GOARCH=$(ARCH) go build -trimpath -ldflags '-s -w' -o bin/image/holdfast .
	chmod 755 bin/image/holdfast
	$(if $(DOCKER),$(DOCKER) build --platform linux/$(ARCH) --file Dockerfile --tag $(IMAGE) bin/image, \
		$(PACK) -binary '$(CURDIR)/bin/image/holdfast' -arch $(ARCH) -name $(IMAGE) -o '$(CURDIR)/bin/image.tar')

# Holdfast's image builder, from the same clone or version as the library. It ignores the Dockerfile.
PACK = $(shell go list -m -f '{{if .Replace}}go -C "{{.Dir}}/deploy/image" run .{{else}}go run {{.Path}}/deploy/image@{{.Version}}{{end}}' \
	github.com/holdfast-dev/holdfast)
