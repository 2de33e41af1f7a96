organizations:
  - name: acme
    hide_front_page: false
    notes: []
  - name: default
    hide_front_page: false
    notes: []

domains:
  - owner: acme
    name: cr.acme.org
    state: asserted
    hsts: ""
  - owner: acme
    name: dl.acme.org
    state: asserted
    hsts: ""
  - owner: acme
    name: get.acme.org
    state: asserted
    hsts: ""
  - owner: acme
    name: old.acme.org
    state: asserted
    hsts: ""
  - owner: acme
    name: py.acme.org
    state: asserted
    hsts: ""
  - owner: default
    name: seen.acme.org
    state: asserted
    hsts: ""
  - owner: acme
    name: t.acme.org
    state: asserted
    hsts: ""

packages:
  - owner: acme
    name: skates
    type: docker
    id: p-docker
    domains:
      - get.acme.org
      - cr.acme.org
    backend_registry: registry.hub.docker.com
    repository_name: acme/rocket-skates
    always_proxy: true
    notes: []
    public_counts: []
    hidden_public_counts: []
    advisories: []
  - owner: acme
    name: t.acme.org/closed
    type: event
    id: p-closed
    domains:
      - t.acme.org
    routes:
      - incoming_path: /closed
        outgoing_url: null
    token_hashes: []
    notes: []
    public_counts: []
    hidden_public_counts: []
    advisories: []
    installation_id: ""
    all_variables: true
    public_page: false
    opt_out: ""
  - owner: acme
    name: t.acme.org/events
    type: event
    id: p-open
    domains:
      - t.acme.org
    routes:
      - incoming_path: /events/{channel}
        outgoing_url: null
    notes: []
    public_counts: []
    hidden_public_counts: []
    advisories: []
    installation_id: ""
    all_variables: true
    public_page: false
    opt_out: ""
    restricted: false
  - owner: acme
    name: t.acme.org/some
    type: event
    id: p-some
    domains:
      - t.acme.org
    routes:
      - incoming_path: /some
        outgoing_url: null
    token_hashes:
      - 2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b
    notes: []
    public_counts: []
    hidden_public_counts: []
    advisories: []
    installation_id: ""
    all_variables: true
    public_page: false
    opt_out: ""
  - owner: acme
    name: dl.acme.org
    type: file
    id: p-regexp
    domains:
      - dl.acme.org
    routes:
      - incoming_path: ^/r/(?<version>[^/]+)/(?<platform>linux|mac)$
        outgoing_url: https://origin.example/{version}/{platform}
        kind: regexp
    notes: []
    public_counts: []
    hidden_public_counts: []
    advisories: []
    installer: false
    apt: false
    rpm: false
    latest_of_host: false
    listed: false
    installation_id: ""
    all_variables: true
    public_page: false
    opt_out: ""
  - owner: acme
    name: dl.acme.org/files
    type: file
    id: p-file
    domains:
      - dl.acme.org
      - get.acme.org
    routes:
      - incoming_path: /files/{version}/rocket-{platform}.tgz?build={build}
        outgoing_url: https://origin.example/{version}/{platform}?b={build}
        domain: dl.acme.org
      - incoming_path: /seen
        outgoing_url: null
        domain: ""
    notes: []
    public_counts: []
    hidden_public_counts: []
    advisories: []
    installer: false
    apt: false
    rpm: false
    latest_of_host: false
    listed: false
    installation_id: ""
    all_variables: true
    public_page: false
    opt_out: ""
  - owner: acme
    name: old.acme.org
    type: file
    id: p-all
    domains:
      - old.acme.org
    routes:
      - incoming_path: /*
        outgoing_url: https://new.acme.org/*
        kind: catch-all
    notes: []
    public_counts: []
    hidden_public_counts: []
    advisories: []
    installer: false
    apt: false
    rpm: false
    latest_of_host: false
    listed: false
    installation_id: ""
    all_variables: true
    public_page: false
    opt_out: ""
  - owner: acme
    name: Acme_Rocket
    type: python
    id: p-py
    domains:
      - py.acme.org
    repository_url: https://pypi.org/simple/
    files:
      - file_name: acme_rocket-1.0-py3-none-any.whl
        version: "1.0"
        url: https://files.example/acme_rocket-1.0-py3-none-any.whl
        hash_type: sha256
        hash: e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855
        gpg_sig: false
        requires_python: '>=3.9'
        upload_time: "2026-11-24T12:00:00Z"
      - file_name: acme_rocket-1.0.tar.gz
        version: "1.0"
        url: https://files.example/acme_rocket-1.0.tar.gz
        upload_time: "2026-11-24T12:00:00Z"
    notes: []
    public_counts: []
    hidden_public_counts: []
    advisories: []
  - owner: default
    name: seen.acme.org
    type: file
    id: p-seen
    domains:
      - seen.acme.org
    routes:
      - incoming_path: /*
        outgoing_url: null
        kind: catch-all
    notes: []
    public_counts: []
    hidden_public_counts: []
    advisories: []
    installer: false
    apt: false
    rpm: false
    latest_of_host: false
    listed: false
    installation_id: ""
    all_variables: true
    public_page: false
    opt_out: ""

collections:
  - owner: acme
    pattern: tools/*
    id: c-1
    public_domain: cr.acme.org
    backend_domain: ghcr.io
    always_proxy: true
