package document

// fullFile uses all keys of the format.
const fullFile = `
owner: acme
x-defaults: &mirrors
  failover_registries: [docker.io]
organizations:
  - name: acme
    description: |
      Makers of rockets.
      Since 1949.
    website: https://acme.org
    billing_email: bills@acme.org
    hide_front_page: true
    variable_overrides: {build: version, "os: name": platform}
    notes: [{date: 2026-11-30, text: New website}]
  - name: beep
users:
  - name: wile
    operator: true
packages:
  - name: rocket
    type: docker
    id: rocket-1
    short_description: "A rocket: fast"
    long_description: text
    website: https://acme.org/rocket
    backend_registry: ghcr.io
    repository_name: acme/rocket-skates
    public_name: rocket/skates
    <<: *mirrors
    always_proxy: true
    plain_http: true
    allow_private_pulls: true
    token_host: auth.acme.org
    domains: [Get.Acme.org., img.acme.org]
    notes:
      - date: 2026-11-30
        text: "Article: rockets for all"
        shared: true
    public_counts: [github.com/acme/rocket, npm: "@acme/rocket"]
    hidden_public_counts: [docker.io/rocket]
  - {name: plain, type: docker, backend_registry: docker.io, serve_with_stored_credentials: true, mirrors: [{for: [CN], origin: cn.example/acme-cn/plain}]}
  - {name: other/plain, type: docker, backend_registry: docker.io}
  - name: rocket-cli
    type: file
    domains: [get.acme.org, dl.acme.org]
    installer: {program: rkt, programs: [rktx], main: true, files: {linux/amd64: none}}
    advisories: [{id: A-1, affected: "< 1.2", fixed: "1.2", summary: Explodes, severity: high, url: "https://acme.org/a-1", published: 2026-01-02}]
    withdrawn: [{version: "1.1", reason: Explodes, previous: "1.0"}]
    routes:
      - incoming_path: /dl/{version}/{platform}.tgz
        outgoing_url: https://origin.example/releases/{version}/{platform}.tgz
        failover_origins: ["https://mirror.example/{version}/{platform}.tgz"]
        mirrors:
          - {for: [cn, as04134, Europe], origin: "https://cn.example/{version}/{platform}.tgz"}
          - {for: [ACME.org, 198.51.100.7/24], origin: "https://lan.example/{version}/{platform}.tgz"}
        redirect_status: 307
        counts: false
        domain: dl.acme.org
      - {incoming_path: "/x/(?P<version>[0-9]+)", kind: regexp, outgoing_url: "https://origin.example/x/{version}"}
      - {incoming_path: /docs/*, kind: catch-all, outgoing_url: https://docs.example/*}
      - incoming_path: /count
        outgoing_url: null
      - {incoming_path: /check, kind: check}
      - {incoming_path: "/check/{version}", kind: check, latest_version: 1.2}
  - {name: one, type: file, incoming_path: "/one/{version}", outgoing_url: "https://origin.example/{version}", redirect_status: 301}
  - name: Rocket.Py
    type: python
    repository_url: https://pypi.org/simple/
    plain_http: true
    failover_indexes: [https://mirror.example/simple/]
    mirrors: [{for: [CN], origin: https://cn.example/simple/}]
  - name: wheels
    type: python
    project: acme-wheels
    domains: [get.acme.org]
    files:
      - file_name: acme_wheels-1.0-py3-none-any.whl
        version: 1.0
        url: https://origin.example/acme_wheels-1.0-py3-none-any.whl
        hash_type: sha256
        hash: e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855
        gpg_sig: false
        requires_python: ">=3.9"
        upload_time: 2026-11-30T10:05:00+01:00
        domain: get.acme.org
  - name: telemetry
    type: event
    incoming_path: /events/{channel}
    access_tokens: [secret]
    token_hashes: [e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855]
  - {name: closed, type: event, incoming_path: /closed, access_tokens: []}
  - {name: open, type: event, incoming_path: /open}
  - {name: launcher, type: npm}
  - {name: launcher, type: hackage}
domains:
  - {name: later.acme.org, state: pending}
  - {owner: beep, name: beep.example}
  - {name: dl.acme.org, hsts: 4320h}
pixels:
  - {name: home, id: px-1, package: docker/rocket, domains: [px.acme.org]}
  - {name: readme, package: rocket-cli}
  - {name: lonely}
collections:
  - {id: all, pattern: "acme/{a, b}/**", public_domain: img.acme.org, backend_domain: quay.io, type: docker, always_proxy: true, plain_http: true, allow_private_pulls: true, token_host: auth.quay.io}
  - {pattern: "tools/*", backend_domain: quay.io}
networks:
  - {asn: 64500, network_type: isp}
  - {cidr: 198.51.100.7/24, network_type: business, company: ACME, company_domain: ACME.org, confidence: medium}
`
