owner: acme
organizations: [{name: acme}, {name: other}]
packages:
  - {owner: other, name: theirs, type: file, domains: [get.other.test], incoming_path: /x, outgoing_url: "https://o.test/x"}
  - name: cli
    type: file
    domains: [get.acme.test]
    routes:
      - {incoming_path: "/{version}/cli-{version}.zip", outgoing_url: "https://o.test/{version}.zip", redirect_status: 301}
      - {incoming_path: "/*", kind: catch-all, outgoing_url: "https://o.test/*", mirrors: [{for: [CN], origin: "https://m.test/*"}]}
  - name: rocket
    type: docker
    domains: [cr.acme.test]
    backend_registry: ghcr.io
    repository_name: acme/rocket
    public_name: rocket
    withdrawn: [{version: 1.4.2, reason: Broken}]
  - {name: tool, type: docker, domains: [cr.acme.test], backend_registry: down.test, repository_name: acme/tool}
  - name: rocket-py
    type: python
    domains: [get.acme.test]
    repository_url: https://pypi.org/simple/
    withdrawn: [{version: 1.4.2, reason: Broken}]
  - {name: internal, type: python, domains: [get.acme.test], repository_url: "https://py.test/simple/"}
  - name: wheels
    type: python
    domains: [get.acme.test, cr.acme.test]
    withdrawn: [{version: "0.9", reason: Broken}]
    files:
      - {file_name: wheels-0.9.tar.gz, version: "0.9", url: "https://o.test/0.9"}
      - file_name: wheels-1.0.tar.gz
        version: "1.0"
        url: https://o.test/$1?a&b
        hash_type: sha256
        hash: e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855
        requires_python: ">=3.9"
        domain: get.acme.test
pixels:
  - {name: home, domains: [get.acme.test]}
collections:
  - {pattern: "tools/*", backend_domain: docker.io, public_domain: cr.acme.test, serve_with_stored_credentials: true}
