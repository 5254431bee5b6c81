# Every target is a line that a person could type. Only Go and make are needed
# for `build` and `test`; what else a target needs it installs or fetches by a
# pinned version.

GO            ?= go
# What is shipped is built by the Go that go.mod names, which has no known
# vulnerability, even where GOTOOLCHAIN=local keeps an older one for everything else.
TOOLCHAIN     ?= $(shell sed -n 's/^toolchain //p' go.mod)
GOLANGCI_LINT ?= $(GO) run github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.15.0
HELM_DOCS     ?= $(GO) run github.com/norwoodj/helm-docs/cmd/helm-docs@v1.14.2
FUZZTIME      ?= 20s
KILLS         ?= 20
SEEDS         ?= 2000
SEED          ?= 1000
NODES         ?= 30
SHARDS        ?= 256
OBJECTS       ?= 1000000
RUNS          ?= 40
BUGS          ?= no election trigger|an ownership begins|votes right after
ROUNDS        ?= 30
SOCKETS       ?= 1000
ATTACK        ?= 10s
TLA_JAR       ?= tla2tools.jar
VERSION       ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo devel)
ARCH          ?= $(shell $(GO) env GOARCH)
PROGRAM       ?= holdfast
IMAGE         ?= localhost/$(PROGRAM):$(VERSION)

.DEFAULT_GOAL := help

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## /{printf "  make %-13s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: run
run: ## start a node on 127.0.0.1:8080 with its data in ./holdfast-data
	$(GO) run ./cmd/holdfast

.PHONY: cluster
cluster: build ## start three nodes on 127.0.0.1:8080, :8180 and :8280 with their data in ./holdfast-cluster
	deploy/local-cluster bin/holdfast ./holdfast-cluster 3

.PHONY: build
build: ## build bin/holdfast
	GOTOOLCHAIN=$(TOOLCHAIN) CGO_ENABLED=0 $(GO) build -trimpath -o bin/holdfast ./cmd/holdfast

.PHONY: image
image: ## make a container image without a container engine: bin/holdfast-image-ARCH.tar; PROGRAM=holdfast-chaos: one that breaks nodes
	GOTOOLCHAIN=$(TOOLCHAIN) CGO_ENABLED=0 GOOS=linux GOARCH=$(ARCH) $(GO) build -trimpath -buildvcs=false -ldflags '-s -w -X main.release=$(VERSION)' -o bin/$(PROGRAM)-linux-$(ARCH) ./cmd/$(PROGRAM)
	$(GO) run ./deploy/image -binary bin/$(PROGRAM)-linux-$(ARCH) -arch $(ARCH) -version '$(VERSION)' -name '$(IMAGE)' -o bin/$(PROGRAM)-image-$(ARCH).tar

.PHONY: test
test: ## run all tests
	$(GO) test ./...

# One processor for each package's tests, of which several run at once: in Go 1.26 two
# that run timers of one synctest bubble share its context of the race detector
# (runtime.(*timer).unlockAndRun), which crashes in one of some twenty runs.
RACED ?= ./...
RACE = CGO_ENABLED=1 $(GO) test -race -short -cpu=1

.PHONY: broken
broken: ## run all tests, and those that break each promise on purpose to see that they notice
	$(GO) test -tags=faults ./...

.PHONY: race
race: gcc ## run the tests under the race detector: few seeds, and no processes, which it does not see into
	$(RACE) -timeout=20m $(RACED)

.PHONY: race10
race10: gcc ## the race run, ten times in a row
	$(RACE) -count=10 -timeout=120m ./...

.PHONY: kill
kill: ## SIGKILL the real binary under load, KILLS times
	$(GO) test -count=1 -timeout=30m -run=TestKill ./cmd/holdfast -kills=$(KILLS) -v

.PHONY: deploys
deploys: ## deploy JavaScript under load to a cluster with SOCKETS hibernating sockets, of which none may close
	$(GO) test -count=1 -timeout=20m -run=TestDeployKeepsSockets ./cmd/script -sockets=$(SOCKETS) -v

.PHONY: wpt
wpt: ## run web-platform-tests and compare with the expected results; WPT=their directory
	$(GO) test -count=1 -run=TestPlatformFiles ./objects/js/internal/web -wpt='$(abspath $(or $(WPT),wpt))'

.PHONY: npm-packages
npm-packages: ## install the pinned npm packages that the JavaScript test programs import
	cd cmd/script/testdata/programs && npm ci --no-audit --no-fund

.PHONY: suite-js
suite-js: ## run the conformance suite on the TypeScript classes (or on UPSTREAM=DIR), on three simulated nodes
	$(GO) test -count=1 -run=TestJavaScriptSuiteOnCluster ./cmd/holdfast -deployed -upstream=$(abspath $(UPSTREAM))

.PHONY: hogs
hogs: ## have all VMs of three real nodes loop without end: no shard may change hands, and a class in Go is timed
	$(GO) run ./cmd/holdfast-bench hogs

.PHONY: failover
failover: ## SIGKILL and SIGSTOP nodes of a cluster of real processes under load, ROUNDS times
	$(GO) test -count=1 -timeout=60m -parallel=1 -run=TestFailover ./cmd/holdfast -failovers=$(ROUNDS) -v

.PHONY: attacks
attacks: ## run denial-of-service attacks against a cluster under load, each for ATTACK
	$(GO) test -count=1 -timeout=60m -run=TestAttacks ./cmd/holdfast -attacks=$(ATTACK) -v

.PHONY: external-module
external-module: ## generate a module that depends on the last commit by version, test it and run it as a cluster
	$(GO) test -count=1 -timeout=20m -run=TestExternalModule ./cmd/holdfast -external-module -v

# Run the test binary directly, because go test buffers its progress output.
SIM = $(GO) test -tags=faults -c -o bin/sim.test ./cmd/holdfast && cd cmd/holdfast && ../../bin/sim.test -test.timeout=120m

.PHONY: sim
sim: ## coverage-guided fault simulation: SEEDS runs from SEED, or replay PLAN=17+3:42
ifdef PLAN
	$(SIM) -test.run='TestClusterPlan$$' -plan='$(PLAN)'
else
	$(SIM) -test.run='TestCluster(Explore|Scenarios|CatchesBugs|Growth)$$|TestSuiteOnCluster' -days -explore -seeds=$(SEEDS) -seed=$(SEED)
endif

.PHONY: sim-efficiency
sim-efficiency: ## count the simulation runs needed to detect BUGS, with and without coverage guidance
	$(SIM) -test.run='TestExplorerEfficiency/($(BUGS))' -efficiency-runs=$(RUNS)

.PHONY: scale
scale: ## NODES nodes with SHARDS shards and OBJECTS idle objects lose a zone, grow and shrink, in virtual time
	$(SIM) -test.run='TestLargeCluster$$' -nodes=$(NODES) -shards=$(SHARDS) -objects=$(OBJECTS)

.PHONY: scale-table
scale-table: ## measure control plane costs by cluster size
	$(SIM) -test.run='TestClusterScale$$' -nodes=3,5,10,20,30,40 -shards=$(SHARDS)

.PHONY: spec
spec: ## visit every state of the model of ownership, and see that each rule is needed
	$(GO) test -count=1 -run=. ./cluster/internal/spec -exhaustive -v

.PHONY: tla
tla: ## have TLC visit the same states, and miss the same rules; needs Java, and TLA_JAR=path of tla2tools.jar
	$(GO) test -count=1 -timeout=30m -run='TestTLA$$' ./cluster/internal/spec -tla='$(abspath $(TLA_JAR))' -v

.PHONY: chaos
chaos: ## break a cluster of real processes in every way that this machine allows, and check every promise
	$(GO) build -o bin/holdfast-chaos ./cmd/holdfast-chaos
	bin/holdfast-chaos --duration 0 --output bin/chaos-report $(CHAOS)

.PHONY: soak
soak: ## twenty seeds of chaos, ten minutes each
	for seed in $$(seq 20); do $(MAKE) chaos CHAOS="--seed $$seed --duration 10m --output bin/soak/$$seed $(CHAOS)" || exit; done

.PHONY: chaos-js
chaos-js: ## the same to nodes whose classes are in JavaScript, with keys and SQL
	$(GO) build -o bin/holdfast-chaos ./cmd/holdfast-chaos
	$(GO) build -o bin/scriptnode ./cmd/holdfast-chaos/scriptnode
	bin/scriptnode build cmd/holdfast-chaos/scriptnode/project --output bin/chaos.bundle
	bin/holdfast-chaos --binary bin/scriptnode --node-flag=--script=bin/chaos.bundle --duration 0 --output bin/chaos-js-report $(CHAOS)

.PHONY: injected-bugs
injected-bugs: ## report how quickly chaos and simulation detect each injected bug
	$(GO) run -tags=faults ./cmd/holdfast-chaos injected-bugs
	$(SIM) -test.run='TestClusterCatchesBugs$$' -bug-report

.PHONY: sockets
sockets: ## kill and freeze the owner of rooms with 1,000 sockets at other nodes
	$(GO) test -count=1 -timeout=30m -run=TestSocketsOutliveTheOwner ./cmd/holdfast -sockets=1000 -v

.PHONY: maintenance
maintenance: ## rolling restart, resize and key rotation under load, with no failed request
	$(GO) test -count=1 -timeout=30m -run='TestRollingRestart|TestGrowAndShrink|TestClusterKeyRotation' ./cmd/holdfast -maintenance -v

.PHONY: fuzz
fuzz: ## run every fuzz target for FUZZTIME; CI does for 200 inputs
	.ci/fuzz $(FUZZTIME)

.PHONY: bench
bench: ## measure throughput, latency, fan-out and memory as ratios
	$(GO) run ./cmd/holdfast-bench

.PHONY: bench-cluster
bench-cluster: ## measure three nodes against three members of etcd (Debian: apt-get install etcd-server)
	$(GO) run ./cmd/holdfast-bench cluster

.PHONY: bench-idle
bench-idle: ## measure CPU and memory of three nodes that nobody uses
	$(GO) run ./cmd/holdfast-bench idle

.PHONY: bench-sql
bench-sql: ## measure the SQL databases of objects against keys, plain SQLite and workerd (npm install workerd; WORKERD=its path)
	$(GO) run ./cmd/holdfast-bench sql -workerd "$(or $(WORKERD),workerd)"

.PHONY: sql-many
sql-many: ## measure memory, latency and restarts of three nodes with 100,000 databases
	$(GO) run ./cmd/holdfast-bench sql-many

.PHONY: sql-large
sql-large: ## take a database of more than 1 GiB through a crash, an export, an import and a check; needs 10 GB of disk
	$(GO) run ./cmd/holdfast-bench sql-large

# These scripts have what objects refuse: temporary views, or expressions that are more than 100 deep.
REFUSED := TestLogic/evidence/slt_lang_createview|TestLogic/index/between/1000/_0.test
REFUSED := $(REFUSED)|TestLogic/index/between/^10$$/_2.test|TestLogic/index/commute/^10$$/_1.test

.PHONY: sql-logic
sql-logic: ## run scripts in the format of sqllogictest through an object; LOGIC=their directory
	$(GO) test -count=1 -timeout=120m -run='TestLogic$$' -skip='$(REFUSED)' ./actor/sqlite -logic='$(abspath $(or $(LOGIC),sqllogictest))' -v

.PHONY: bench-js
bench-js: ## measure classes in JavaScript against the same in Go and against workerd (npm install workerd; WORKERD=its path)
	$(GO) run ./cmd/holdfast-bench js -workerd "$(or $(WORKERD),workerd)"

.PHONY: examples
examples: ## vet and test what is in deploy/examples, which are modules of their own
	cd deploy/examples/quiz && $(GO) vet ./... && $(GO) test ./...

.PHONY: chart
chart: ## check the Helm chart: schema, templates, Kubernetes' own schemas, rules, README (files outside the module: no test cache)
	cd helm/checks && $(GO) test -count=1 ./...
	$(HELM_DOCS) --chart-search-root helm/holdfast --log-level warning
	git diff --exit-code -- helm/holdfast/README.md

.PHONY: manifests
manifests: ## write deploy/kubernetes anew, from the chart
	cd helm/checks && $(GO) test -count=1 -run=TestManifests . -update

.PHONY: k8s-test
k8s-test: ## install the chart on the cluster that kubectl points at, and do to it under load what happens to clusters
	deploy/k8s-test

.PHONY: k8s-chaos
k8s-chaos: ## break a release on the cluster that kubectl points at, from within; then one of broken nodes, which has to be noticed
	deploy/k8s-chaos

.PHONY: lint
lint: ## gofmt, go vet and golangci-lint
	test -z "$$(gofmt -l .)"
	$(GO) vet ./...
	$(GOLANGCI_LINT) run

.PHONY: fmt
fmt: ## rewrite the code in the project's format
	$(GOLANGCI_LINT) fmt

.PHONY: vuln
vuln: ## look for known vulnerabilities that the code reaches
	.ci/vuln

.PHONY: gcc
gcc:
	.ci/need-gcc
