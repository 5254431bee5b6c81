# Each linter here prevents a mistake that CONTRIBUTING.md names. Taste is left
# to gofumpt.
version: "2"

run:
  timeout: 10m
  modules-download-mode: readonly

issues:
  max-issues-per-linter: 0
  max-same-issues: 0

formatters:
  enable: [gofumpt, goimports]
  settings:
    gofumpt:
      extra: {group-params: true, clothe-returns: true}
    goimports:
      local-prefixes: [github.com/holdfast-dev/holdfast]

linters:
  default: none
  enable:
    - bodyclose
    - depguard # the import diagram in the editor; imports_test.go is the authority
    - durationcheck
    - embeddedstructfieldcheck # Lock and Unlock are not API
    - errcheck
    - errname
    - errorlint
    - exhaustive # kinds of entries, frames and states
    - fatcontext
    - forbidigo
    - funlen
    - gochecknoglobals # sentinel errors are exempt
    - gochecknoinits
    - gomoddirectives
    - govet
    - iface
    - ineffassign
    - interfacebloat
    - lll
    - misspell
    - modernize
    - nilerr
    - nilnesserr
    - noctx
    - nolintlint
    - predeclared
    - revive
    - sloglint
    - staticcheck
    - thelper
    - unconvert
    - unused
    - usestdlibvars
    - usetesting
    - wastedassign

  settings:
    depguard:
      rules:
        placement:
          files: ["**/placement/**", "!$test"]
          deny:
            - {pkg: github.com/holdfast-dev/holdfast, desc: placement imports nothing of ours}
            - {pkg: net, desc: placement knows names of nodes and no addresses}
            - {pkg: os, desc: placement does no I/O}
            - {pkg: math/rand, desc: placement is deterministic}
        records:
          files: ["**/actor/record/**", "!$test"]
          deny:
            - {pkg: github.com/holdfast-dev/holdfast, desc: records are the leaf that all others name}
        actor:
          files: ["**/actor/**"]
          deny:
            - {pkg: github.com/holdfast-dev/holdfast/cluster, desc: actor commits through its own Committer}
            - {pkg: github.com/holdfast-dev/holdfast/objects, desc: classes import the runtime and never the reverse}
            - {pkg: github.com/holdfast-dev/holdfast/placement, desc: actor does not know where it runs}
            - {pkg: github.com/holdfast-dev/holdfast/transport, desc: actor does not know the wire}
            - {pkg: github.com/hashicorp, desc: Raft stays in cluster}
        objects:
          files: ["**/objects/**"]
          deny:
            - {pkg: github.com/holdfast-dev/holdfast/cluster, desc: a class sees only actor}
            - {pkg: github.com/holdfast-dev/holdfast/placement, desc: a class sees only actor}
            - {pkg: github.com/holdfast-dev/holdfast/transport, desc: a class sees only actor}
        cluster:
          files: ["**/cluster/**", "!**/clustertest/**", "!$test"]
          deny:
            - {pkg: github.com/holdfast-dev/holdfast/actor, desc: a group replicates opaque commands}
            - {pkg: github.com/holdfast-dev/holdfast/objects, desc: a group replicates opaque commands}
            - {pkg: github.com/holdfast-dev/holdfast/transport, desc: cluster is given its connections}
        transport:
          files: ["**/transport/**"]
          deny:
            - {pkg: github.com/holdfast-dev/holdfast/cluster, desc: transport declares the interfaces that it needs}
            - {pkg: github.com/holdfast-dev/holdfast/objects, desc: transport knows no class}
            - {pkg: github.com/hashicorp, desc: Raft stays in cluster}
        # Within a hall the arrows lead down: hallFloors in imports_test.go has all floors.
        actor-parts:
          files: ["**/actor/*/*.go", "!**/actor/actortest/*.go", "!**/actor/sqlite/*.go", "!$test"]
          deny:
            - {pkg: github.com/holdfast-dev/holdfast/actor$, desc: the runtime is above its parts}
        cluster-parts:
          files: ["**/cluster/*/*.go", "!**/cluster/clustertest/*.go", "!$test"]
          deny:
            - {pkg: github.com/holdfast-dev/holdfast/cluster$, desc: the node is above its parts}
        cluster-group:
          files: ["**/cluster/*/*.go", "!**/cluster/clustertest/*.go", "!**/cluster/control/*.go", "!$test"]
          deny:
            - {pkg: github.com/holdfast-dev/holdfast/cluster/control, desc: what decides about groups is above them}
        cluster-raft:
          files: ["**/cluster/*/*.go", "!**/cluster/clustertest/*.go", "!**/cluster/control/*.go", "!**/cluster/group/*.go", "!$test"]
          deny:
            - {pkg: github.com/holdfast-dev/holdfast/cluster/group, desc: logs and connections know no group}
        transport-parts:
          files: ["**/transport/*/*.go", "!$test"]
          deny:
            - {pkg: github.com/holdfast-dev/holdfast/transport$, desc: the server is above its parts}
            - {pkg: github.com/holdfast-dev/holdfast/transport/forward, desc: whoever finds the owner is above the rest}
        transport-link:
          files: ["**/transport/problem/*.go", "**/transport/internal/connlimit/*.go", "**/transport/internal/httpcall/*.go", "**/transport/link/*.go", "!$test"]
          deny:
            - {pkg: github.com/holdfast-dev/holdfast/transport/admin, desc: a link knows nothing of what it carries}
            - {pkg: github.com/holdfast-dev/holdfast/transport/gateway, desc: a link knows nothing of what it carries}
            - {pkg: github.com/holdfast-dev/holdfast/transport/peers, desc: a link knows nothing of what it carries}
            - {pkg: github.com/holdfast-dev/holdfast/transport/relay, desc: a link knows nothing of what it carries}
        everywhere:
          list-mode: lax # what is allowed is an exception to what is denied
          allow: [github.com/holdfast-dev/holdfast/cmd/internal, github.com/holdfast-dev/holdfast/cmd/chaos, github.com/holdfast-dev/holdfast/cmd/script]
          deny:
            - {pkg: github.com/holdfast-dev/holdfast/cmd/, desc: nothing imports a command}
            - {pkg: github.com/pkg/errors, desc: use errors and fmt}
            - {pkg: github.com/stretchr/testify, desc: a plain comparison says what was wanted}
            - {pkg: io/ioutil, desc: use io and os}
    embeddedstructfieldcheck:
      forbid-mutex: true
      empty-line: false
    errcheck:
      check-type-assertions: true
      exclude-functions:
        - (net/http.ResponseWriter).Write
        - io.WriteString(net/http.ResponseWriter)
        - fmt.Fprint(net/http.ResponseWriter)
        - fmt.Fprintf(net/http.ResponseWriter)
        - (io.ReadCloser).Close # a body that was read
    exhaustive:
      default-signifies-exhaustive: true
    forbidigo:
      analyze-types: true
      forbid:
        - {pattern: '^fmt\.Print', msg: log with slog}
        - {pattern: '^log\.', msg: log with slog}
        - {pattern: '^os\.Exit$', msg: only main exits}
        - {pattern: '^http\.Default', msg: no process-wide client or mux}
        - {pattern: '^time\.(After|Tick)$', msg: use a timer that is stopped}
        - {pattern: '^time\.Sleep$', msg: select on a timer and ctx.Done}
        - {pattern: '^context\.TODO$', msg: say whose lifetime this is}
    funlen:
      lines: 70
      statements: -1
      ignore-comments: true
    govet:
      enable-all: true
      disable: [fieldalignment, shadow]
    iface:
      enable: [identical, unused, opaque]
    interfacebloat:
      max: 6
    lll:
      line-length: 140
      tab-width: 1
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      enable-default-rules: false
      rules:
        - name: context-as-argument
        - name: error-naming
        - name: error-strings
        - name: exported
        - name: indent-error-flow
        - name: package-comments
        - name: receiver-naming
        - name: superfluous-else
        - name: time-naming
        - name: unexported-return
        - name: waitgroup-by-value
    sloglint:
      no-global: all
      kv-only: true
      static-msg: true
      key-naming-case: snake
    staticcheck:
      checks: [all, -QF1001, -QF1003, -QF1008]

  exclusions:
    generated: strict
    warn-unused: true
    rules:
      - path: _test\.go # values of the chart, answers of nodes and programs in JavaScript are on lines of their own
        linters: [lll]
        source: '[`"'';⇒]'
      - path: (_test\.go|^actor/actortest/|^objects/suite/|^cluster/internal/) # tests and what only tests import
        linters: [bodyclose, errcheck, funlen, gochecknoglobals, noctx, usestdlibvars]
      - path: _test\.go # in a synctest bubble Sleep is the clock
        linters: [forbidigo]
        text: time\.Sleep
      - path: ^cluster/(clustertest|internal)/ # they run in bubbles only
        linters: [forbidigo]
        text: time\.Sleep
      - source: (Run|Bubble)\(t, .*func\(t \*testing\.T # the function is a test, as that of synctest.Test
        linters: [thelper]
      - path: ^(cmd|deploy/image)/ # the commands print, and main exits
        linters: [forbidigo]
        text: (fmt\.Print|os\.Exit)
