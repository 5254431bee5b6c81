# Run `make help` for the targets. `build` and `test` need only Go; tools are fetched at pinned versions.

GO            ?= go
# Shipped binaries use the toolchain in go.mod, even if GOTOOLCHAIN=local selects an older one.
TOOLCHAIN     ?= $(shell sed -n 's/^toolchain //p' go.mod)
GOLANGCI_LINT ?= $(GO) run github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.15.0
HELM_DOCS     ?= $(GO) run github.com/norwoodj/helm-docs/cmd/helm-docs@v1.14.2
GORELEASER    ?= $(GO) run github.com/goreleaser/goreleaser/v2@v2.11.2
FUZZTIME      ?= 20s
KILLS         ?= 20
SEEDS         ?= 2000
SEED          ?= 1000
PROGRAMS      ?= 10000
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

##@ Build and run

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^##@ /{print gap substr($$0, 5); gap = "\n"} /^[a-z0-9-]+:.*## /{printf "  %-18s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

# Without -trimpath, so that `holdfast new` can find this checkout from anywhere.
.PHONY: build
build: ## build bin/holdfast
	GOTOOLCHAIN=$(TOOLCHAIN) CGO_ENABLED=0 $(GO) build -o bin/holdfast ./cmd/holdfast

.PHONY: run
run: ## start a node on 127.0.0.1:8080 with its data in ./holdfast-data
	$(GO) run ./cmd/holdfast

.PHONY: cluster
cluster: build ## start three nodes on 127.0.0.1:8080, :8180 and :8280 (data in ./holdfast-cluster)
	bin/holdfast demo

.PHONY: image
image: ## build a container image of PROGRAM for ARCH in bin/, without Docker
	GOTOOLCHAIN=$(TOOLCHAIN) CGO_ENABLED=0 GOOS=linux GOARCH=$(ARCH) $(GO) build -trimpath -buildvcs=false -ldflags '-s -w -X main.release=$(VERSION)' -o bin/$(PROGRAM)-linux-$(ARCH) ./cmd/$(PROGRAM)
	$(GO) -C deploy/image run . -binary $(CURDIR)/bin/$(PROGRAM)-linux-$(ARCH) -arch $(ARCH) -version '$(VERSION)' -name '$(IMAGE)' -o $(CURDIR)/bin/$(PROGRAM)-image-$(ARCH).tar

.PHONY: release
release: ## build Linux and macOS archives with checksums in bin/release
	GOTOOLCHAIN=$(TOOLCHAIN) $(GORELEASER) release --snapshot --clean

##@ Test and lint

# go vet would analyze every dependency again for each configuration. `make lint` runs it once.
TEST = $(GO) test -vet=off
# All suites but `test` and `race` share this configuration, and so their compiled packages.
FULL = CGO_ENABLED=0 $(TEST) -tags=faults

.PHONY: test
test: ## run the fast tests (needs only Go)
	CGO_ENABLED=0 $(TEST) -short ./...

.PHONY: test-all
test-all: npm-packages nginx jq ## run the full suite, including real processes and injected bugs (needs npm; installs nginx and jq)
	$(FULL) -timeout=30m ./...

# -cpu=1 avoids an intermittent crash in Go 1.26: two threads that run timers of one synctest
# bubble share its race detector context (runtime.(*timer).unlockAndRun).
RACED ?= ./...
RACE = CGO_ENABLED=1 $(TEST) -race -short -cpu=1

.PHONY: race
race: gcc ## run the fast tests under the race detector
	$(RACE) -timeout=20m $(RACED)

.PHONY: race10
race10: gcc ## run the race tests ten times
	$(RACE) -count=10 -timeout=120m ./...

.PHONY: fuzz
fuzz: ## run each fuzz target for FUZZTIME
	.ci/fuzz $(FUZZTIME)

SAMPLE ?= draft

.PHONY: samples
samples: ## rewrite the data directories and the backup that the compatibility tests read
	$(GO) test -count=1 ./internal/backup/archive -run TestRestoreByTime -update
	$(GO) test -count=1 ./cmd/holdfast -run TestWriteDataDirectories -archive-datadirs $(SAMPLE)

.PHONY: examples
examples: ## vet and test the image builder, which is a module of its own
	cd deploy/image && $(GO) vet ./... && $(TEST) ./...

BROWSER_TESTS ?= *.test.js

.PHONY: browser
browser: build browser-tools ## run the browser tests on real nodes, with screenshots in bin/screenshots (needs npm; installs Chromium)
	cd cmd/holdfast/browser && GOTOOLCHAIN=$(TOOLCHAIN) CGO_ENABLED=0 node --test --test-concurrency=1 --test-reporter=spec $(BROWSER_TESTS)

.PHONY: recording
recording: build browser-tools ## record the arena and the console during a failover for the README (installs img2webp)
	.ci/need img2webp
	cd cmd/holdfast/browser && node record.js ../../../docs/arena.webp
	cd cmd/holdfast/browser && node record-console.js ../../../docs/console.webp

.PHONY: browser-tools
browser-tools:
	test -n "$$CHROMIUM" || .ci/need chromium
	.ci/need openssl
	cd cmd/holdfast/browser && npm ci --no-audit --no-fund

.PHONY: external-module
external-module: ## test a generated module that depends on the last commit by version
	$(FULL) -count=1 -timeout=20m -run=TestExternalModule ./cmd/holdfast -external-module -v

.PHONY: lint
lint: ## run gofmt and golangci-lint, which includes go vet
	test -z "$$(gofmt -l .)"
	$(GOLANGCI_LINT) run

.PHONY: fmt
fmt: ## format the code
	$(GOLANGCI_LINT) fmt

.PHONY: vuln
vuln: ## check for known vulnerabilities
	.ci/vuln

.PHONY: npm-packages
npm-packages: ## install the pinned npm packages that the JavaScript tests import
	cd cmd/javascript/testdata/programs && npm ci --no-audit --no-fund
	cd transport/client/js && npm ci --no-audit --no-fund

.PHONY: gcc
gcc:
	.ci/need gcc

.PHONY: jq
jq:
	.ci/need jq

.PHONY: nginx
nginx: ## install nginx for the reverse proxy test, if it is missing
	.ci/need nginx

##@ Simulation and model checking

# Run the test binary directly, because go test buffers its progress output.
SIM = $(FULL) -c -o bin/sim.test ./cmd/holdfast && cd cmd/holdfast && ../../bin/sim.test -test.timeout=120m

.PHONY: sim
sim: ## coverage-guided fault simulation: SEEDS runs from SEED, or replay PLAN=17+3:42
ifdef PLAN
	$(SIM) -test.run='TestClusterPlan$$' -plan='$(PLAN)'
else
	$(SIM) -test.run='TestCluster(Explore|Scenarios|CatchesBugs|Growth)$$|TestSuiteOnCluster|TestOwnershipFollowsLoad|TestSocketsBehindSticky' -days -explore -seeds=$(SEEDS) -seed=$(SEED)
endif

.PHONY: library-calls
library-calls: ## make 500,000 calls on one object with each client library, over two simulated days (needs Node.js)
	$(FULL) -count=1 -timeout=120m -run=TestLibraryCallsScale ./internal/node -library-calls=500000 -library-pause=15m -v

.PHONY: many-senders
many-senders: ## deliver durable calls from 100,000 senders to one receiver, and from that to 10,000 others
	$(FULL) -count=1 -run=TestManySendersAndReceivers ./actor/host -senders=100000 -v

.PHONY: sim-backup
sim-backup: ## simulate faults of the backup location and the clocks: SEEDS runs from SEED, then injected bugs
	$(FULL) -count=1 -timeout=120m -run=TestSimulation ./internal/backup -seeds=$(SEEDS) -seed=$(SEED) -v

.PHONY: sim-efficiency
sim-efficiency: ## count the simulation runs needed to detect BUGS, with and without coverage guidance
	$(SIM) -test.run='TestExplorerEfficiency/($(BUGS))' -efficiency-runs=$(RUNS)

.PHONY: sim-detection
sim-detection: ## measure the share of ten simulation runs that detect each injected bug
	$(SIM) -test.run='TestDetectionRates' -bug-seeds=10

.PHONY: scale-growth
scale-growth: ## simulate one cluster that grows from 3 nodes and 16 shards through the sizes in GROWTH
	$(SIM) -test.run='TestClusterGrowsOnline$$' -nodes=$(or $(GROWTH),10,30,100) -objects=20000

.PHONY: scale
scale: ## simulate zone loss and resizing with NODES, SHARDS and OBJECTS
	$(SIM) -test.run='TestLargeCluster$$' -nodes=$(NODES) -shards=$(SHARDS) -objects=$(OBJECTS)

.PHONY: scale-table
scale-table: ## measure control plane costs by cluster size
	$(SIM) -test.run='TestClusterScale$$' -nodes=3,5,10,20,30,40 -shards=$(SHARDS)

.PHONY: spec
spec: ## model-check the ownership protocol and the planned split protocol in Go
	$(FULL) -count=1 -run=. ./cluster/internal/spec -exhaustive -v

.PHONY: tla
tla: ## model-check the ownership protocol with TLC (needs Java and TLA_JAR)
	$(FULL) -count=1 -timeout=30m -run='TestTLA$$' ./cluster/internal/spec -tla='$(abspath $(TLA_JAR))' -v

HANDLERS = $(FULL) -count=1 -timeout=120m -v ./internal/handlertest -programs=$(PROGRAMS) -seed=$(SEED)

.PHONY: handlers
handlers: ## check the guarantees on PROGRAMS generated programs from SEED, in Go and JavaScript, under faults
	$(HANDLERS) -run=TestHandlers

.PHONY: handlers-workerd
handlers-workerd: ## compare the same JavaScript programs with workerd, without faults; needs npm
	npm install --prefix bin/workerd --no-audit --no-fund --ignore-scripts workerd@1.20261211.1
	$(HANDLERS) -run=TestWorkerd -workerd="$$(node -p 'require("./bin/workerd/node_modules/workerd").default')"

.PHONY: miniflare
miniflare:
	@node -e 'process.exit(parseInt(process.versions.node) < 22 ? 1 : 0)' || \
		{ echo "Miniflare needs Node.js 22 or later, but PATH has $$(node --version 2>/dev/null || echo none)." >&2; exit 1; }
	npm install --prefix bin/miniflare --no-audit --no-fund --ignore-scripts miniflare@5.20261208.1

.PHONY: bindings-miniflare
bindings-miniflare: miniflare ## check that Holdfast and Miniflare agree on the cases of KV, D1, services and cron triggers; needs Node.js 22
	node internal/deployments/testdata/bindings/miniflare.mjs bin/miniflare | diff internal/deployments/testdata/bindings/expected.json -
	$(FULL) -count=1 -run=TestBindingsMatchMiniflare ./internal/deployments

##@ Fault injection on real processes

.PHONY: chaos
chaos: ## inject every available fault under load and check the guarantees
	$(GO) build -o bin/holdfast-chaos ./cmd/holdfast-chaos
	bin/holdfast-chaos --duration 0 --output bin/chaos-report $(CHAOS)

.PHONY: chaos-disasters
chaos-disasters: ## lose a quorum of disks and restore older copies under load
	$(MAKE) chaos CHAOS="--faults quorum-lost,rollback $(CHAOS)"

.PHONY: chaos-js
chaos-js: ## run chaos with JavaScript classes
	$(GO) build -o bin/holdfast-chaos ./cmd/holdfast-chaos
	$(GO) build -o bin/scriptnode ./cmd/holdfast-chaos/scriptnode
	bin/scriptnode build cmd/holdfast-chaos/scriptnode/project --output bin/chaos.bundle
	bin/holdfast-chaos --binary bin/scriptnode --node-flag=--script=bin/chaos.bundle --duration 0 --output bin/chaos-js-report $(CHAOS)

RESTORES ?= '--restore-nodes 5 --restore-shards 32' '--restore-nodes 1 --restore-shards 2'

.PHONY: chaos-restore
chaos-restore: ## kill nodes during backups, restore into other clusters, and check the guarantees there
	for restore in $(RESTORES); do \
		$(MAKE) chaos chaos-js CHAOS="--faults kill --duration 15s $$restore $(CHAOS)" || exit; \
	done

.PHONY: chaos-split
chaos-split: ## split shards with 600 MB while nodes fail, add nodes, and restore to a time during splits
	$(MAKE) chaos CHAOS="--data-mb 600 --max-heal 5m --schedule cmd/holdfast-chaos/split.schedule $(CHAOS)"
	$(MAKE) chaos CHAOS="--data-mb 600 --schedule cmd/holdfast-chaos/split-restore.schedule --restore-nodes 3 \
		--node-flag=--backup-interval=1h $(CHAOS)"

BOTS   ?= 90
LAUNCH ?= 30m

.PHONY: rehearsal
rehearsal: ## run the game template for a simulated week, then for LAUNCH with BOTS players, kills, an upgrade and resizing
	$(FULL) -count=1 -timeout=120m ./cmd/internal/rehearsal -days=7 -launch=$(LAUNCH) -bots=$(BOTS) -v

.PHONY: soak
soak: ## run chaos with twenty seeds for ten minutes each
	for seed in $$(seq 20); do $(MAKE) chaos CHAOS="--seed $$seed --duration 10m --output bin/soak/$$seed $(CHAOS)" || exit; done

.PHONY: injected-bugs
injected-bugs: ## report how quickly chaos and simulation detect each injected bug
	$(GO) run -tags=faults ./cmd/holdfast-chaos injected-bugs
	$(SIM) -test.run='TestClusterCatchesBugs$$' -bug-report

.PHONY: kill
kill: ## SIGKILL a node under load, KILLS times
	$(FULL) -count=1 -timeout=30m -run=TestKill ./cmd/holdfast -kills=$(KILLS) -v

.PHONY: failover
failover: ## SIGKILL and SIGSTOP cluster nodes under load, ROUNDS times
	$(FULL) -count=1 -timeout=60m -parallel=1 -run=TestFailover ./cmd/holdfast -failovers=$(ROUNDS) -v

.PHONY: sockets
sockets: ## kill and freeze the owner of objects with 1,000 relayed WebSockets
	$(FULL) -count=1 -timeout=30m -run=TestSocketsSurviveFailover ./cmd/holdfast -sockets=1000 -v

.PHONY: client-protocol
client-protocol: ## send 100,000 messages each way with both client libraries, under kills and cuts (needs Node.js)
	$(FULL) -count=1 -timeout=30m -run='TestClientProtocol/cluster' ./cmd/holdfast -protocol-messages=100000 -protocol-faults=25 -v

.PHONY: large-channel
large-channel: ## kill the owner and a gateway of one channel: 100,000 simulated subscribers (needs 16 GiB), then 33,000 real ones
	$(FULL) -count=1 -timeout=60m -run='TestLargeChannel/simulated' ./cmd/holdfast -subscribers=100000 -v
	$(FULL) -count=1 -timeout=60m -run='TestLargeChannel/processes' ./cmd/holdfast -subscribers=33000 -v

MAINTENANCE ?= TestRollingRestart|TestGrowAndShrink|TestClusterKeyRotation

.PHONY: maintenance
maintenance: ## rolling restart, resize and key rotation under load, with no failed request
	$(SIM) -test.run='$(MAINTENANCE)' -maintenance -test.v

WEED ?= $(CURDIR)/bin/seaweedfs/bin/weed

.PHONY: backup-s3
backup-s3: ## test backups against SeaweedFS, including an outage (installs it with micromamba, or WEED=path)
	test -x $(WEED) || micromamba create --yes --quiet --prefix bin/seaweedfs --override-channels --channel conda-forge seaweedfs=4.18
	$(FULL) -count=1 -run=TestBackupToS3 ./cmd/holdfast -weed=$(WEED) -v

.PHONY: deploys
deploys: ## deploy under load and check that none of SOCKETS WebSockets closes
	$(FULL) -count=1 -timeout=20m -run=TestDeployKeepsSockets ./cmd/javascript -sockets=$(SOCKETS) -v

.PHONY: attacks
attacks: ## run denial-of-service attacks against a cluster under load, each for ATTACK
	$(FULL) -count=1 -timeout=60m -run=TestAttacks ./cmd/holdfast -attacks=$(ATTACK) -v

.PHONY: hogs
hogs: ## check that no shard loses its leader while all JavaScript VMs spin
	$(FULL) -count=1 -run=TestHogs ./cmd/holdfast-bench -hogs=192 -v

.PHONY: sql-large
sql-large: ## crash, export, import and check a database over 1 GiB (needs 10 GB of disk)
	$(FULL) -count=1 -timeout=30m -run=TestLargeDatabase ./cmd/holdfast-bench -database-mib=1040 -v

##@ Conformance

.PHONY: suite-js
suite-js: ## run the conformance suite on the TypeScript classes (or on UPSTREAM=DIR), on three simulated nodes
	$(FULL) -count=1 -run=TestJavaScriptSuiteOnCluster ./cmd/holdfast -deployed -upstream=$(abspath $(UPSTREAM))

.PHONY: node-workerd
node-workerd: npm-packages ## run the cases for Node.js modules on Holdfast and on workerd; needs npm
	npm install --prefix bin/workerd --no-audit --no-fund --ignore-scripts workerd@1.20261211.1
	$(FULL) -count=1 -run=TestNodeCases ./cmd/javascript -workerd="$$(node -p 'require("./bin/workerd/node_modules/workerd").default')"

.PHONY: cases-workerd
cases-workerd: ## run the cases for WebSockets and RPC on Holdfast and on workerd; needs npm
	npm install --prefix bin/workerd --no-audit --no-fund --ignore-scripts workerd@1.20261211.1
	$(FULL) -count=1 -run=TestCases ./cmd/javascript -workerd="$$(node -p 'require("./bin/workerd/node_modules/workerd").default')"

.PHONY: compare-workerd
compare-workerd: npm-packages miniflare ## compare the members and behavior of all APIs with workerd, and update the table of differences; needs Node.js 22
	node cmd/javascript/testdata/comparison/miniflare.mjs bin/miniflare > bin/workerd.json
	mv bin/workerd.json cmd/javascript/testdata/comparison
	$(FULL) -count=1 -run='TestComparison|TestDifferencesTable' ./cmd/javascript -update

.PHONY: protocols
protocols: ## call an McpAgent and a Cap'n Web server on three processes with the official clients; needs npm
	cd cmd/holdfast/testdata/protocols && npm ci --no-audit --no-fund --ignore-scripts
	$(FULL) -count=1 -run=TestProtocolLibraries ./cmd/holdfast -protocols

.PHONY: wpt
wpt: ## run web-platform-tests from the directory WPT
	$(FULL) -count=1 -run=TestWPT ./objects/js/internal/web -wpt='$(abspath $(or $(WPT),wpt))'

# These scripts use temporary views or expressions nested over 100 deep, which objects reject.
UNSUPPORTED := TestLogic/evidence/slt_lang_createview|TestLogic/index/between/1000/_0.test
UNSUPPORTED := $(UNSUPPORTED)|TestLogic/index/between/^10$$/_2.test|TestLogic/index/commute/^10$$/_1.test

.PHONY: sql-logic
sql-logic: ## run sqllogictest scripts from the directory LOGIC
	$(FULL) -count=1 -timeout=120m -run='TestLogic$$' -skip='$(UNSUPPORTED)' ./actor/sqlite -logic='$(abspath $(or $(LOGIC),sqllogictest))' -v

##@ Benchmarks

BENCH ?= writes chat fanout rooms restart resize js sql memory

.PHONY: bench
bench: ## run the benchmarks BENCH with the flags ARGS (ARGS=-h lists both; needs Linux)
	$(GO) run ./cmd/holdfast-bench $(ARGS) $(BENCH)

.PHONY: centrifuge
centrifuge: ## build bin/centrifuge, for make bench BENCH=channels ARGS='-centrifuge bin/centrifuge'
	cd cmd/holdfast-bench/centrifuge && $(GO) build -o ../../../bin/centrifuge .

.PHONY: bench-list
bench-list: ## compare the cost of a page of the object list with 1 million objects and with 1,000
	$(FULL) -count=1 -run=TestListCost ./internal/node -list-objects=1000000 -v

##@ Kubernetes

# -count=1 because the test cache does not track files outside the module.
.PHONY: chart
chart: ## test the Helm chart, alert rules and dashboard
	cd helm/checks && $(TEST) -count=1 ./...
	$(HELM_DOCS) --chart-search-root helm/holdfast --log-level warning
	git diff --exit-code -- helm/holdfast/README.md

.PHONY: manifests
manifests: ## regenerate deploy/kubernetes from the chart
	cd helm/checks && $(TEST) -count=1 -run=TestManifests . -update

.PHONY: k8s-test
k8s-test: ## test the chart under load in the current kubectl context
	deploy/k8s-test

.PHONY: k8s-scale
k8s-scale: ## scale a release under load and with faults in the current kubectl context
	deploy/k8s-scale

.PHONY: k8s-auth
k8s-auth: ## test the chart with authentication and TLS in the current kubectl context
	deploy/k8s-auth

.PHONY: k8s-backup
k8s-backup: ## back up a release, delete it with its volumes, and reinstall it from the backup
	deploy/k8s-backup

.PHONY: k8s-chaos
k8s-chaos: ## run chaos against a release in the current kubectl context
	deploy/k8s-chaos
