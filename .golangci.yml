version: "2"
run:
  timeout: 30m
linters:
  default: none
  enable:
    - errcheck
    - errorlint
    - govet
    - ineffassign
    - misspell
    - nolintlint
    - promlinter
    - revive
    - sloglint
    - staticcheck
    - unused
  settings:
    errcheck:
      exclude-functions:
        # Nothing can be done about a failed close of something that was only read.
        - (io.Closer).Close
        - (*net/http.Response).Body.Close
        - (net.Conn).Close
        - (*os.File).Close
        - (io.ReadCloser).Close
        - (net.Listener).Close
        - (*database/sql.Rows).Close
        - (*database/sql.Conn).Close
        # What a person's terminal or a temporary folder did not take is no news.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        - os.RemoveAll
    revive:
      rules:
        - name: exported
        - name: package-comments
        - name: context-as-argument
        - name: error-naming
        - name: error-return
        - name: error-strings
        - name: indent-error-flow
        - name: var-declaration
    sloglint:
      attr-only: false
      static-msg: true
      key-naming-case: snake
    staticcheck:
      checks: ["all", "-ST1000", "-QF1001", "-QF1008"]
  exclusions:
    rules:
      # Tests close and write what they just made; a failure shows in what they assert.
      - path: _test\.go
        linters: [errcheck, revive]
formatters:
  enable: [gofumpt]
  settings:
    gofumpt:
      module-path: github.com/tallygate/tallygate
