# These linters enforce the rules in CONTRIBUTING.md. Formatting is left to gofumpt.
version: "2"

run:
  timeout: 20m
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
    - depguard # banned libraries; internal/archtest checks the layering
    - durationcheck
    - embeddedstructfieldcheck # Lock and Unlock are not API
    - errcheck
    - errname
    - errorlint
    - exhaustive # kinds of entries, frames and states
    - fatcontext
    - forbidigo
    - gochecknoglobals # sentinel errors are exempt
    - gochecknoinits
    - gomoddirectives
    - govet
    - iface
    - ineffassign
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
        banned:
          deny:
            - {pkg: github.com/pkg/errors, desc: use errors and fmt}
            - {pkg: github.com/stretchr/testify, desc: use plain comparisons}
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
        - {pattern: '^time\.Tick$', msg: use a ticker that is stopped}
        - {pattern: '^time\.Sleep$', msg: select on a timer and ctx.Done}
        - {pattern: '^context\.TODO$', msg: pass a context with a defined lifetime}
    govet:
      enable-all: true
      disable: [fieldalignment, shadow]
    iface:
      enable: [identical, opaque]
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
      - path: _test\.go # long literals: chart values, responses and JavaScript
        linters: [lll]
        source: '[`"'';⇒]'
      - path: (_test\.go|^actor/actortest/|^objects/suite/|^cluster/internal/(batchlist|memnet|testdisk)/) # tests and test helpers
        linters: [bodyclose, errcheck, gochecknoglobals, noctx, usestdlibvars]
      - path: _test\.go # in a synctest bubble Sleep is the clock
        linters: [forbidigo]
        text: time\.Sleep
      - path: ^cluster/(clustersim|internal/(batchlist|memnet))/ # used only in synctest bubbles
        linters: [forbidigo]
        text: time\.Sleep
      - source: (Run|Bubble)\(t, .*func\(t \*testing\.T # a test body, not a helper
        linters: [thelper]
      - path: example_test\.go$ # examples print their output
        linters: [forbidigo]
        text: fmt\.Print
      - path: ^(cmd|deploy/image)/ # the commands print, and main exits
        linters: [forbidigo]
        text: (fmt\.Print|os\.Exit)
