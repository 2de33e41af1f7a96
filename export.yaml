# The catalog at version 35, for "tallygate apply -f".

organizations:
  - name: acme
  - name: hidden
  - name: orbit

users:
  - name: both
  - name: kim
  - name: operator
    operator: true
  - name: pat

packages:
  - owner: acme
    name: acme/app
    type: docker
    id: acme-app
    domains:
      - cr.acme.test
    backend_registry: ghcr.io
    repository_name: acme/app
  - owner: acme
    name: hidden/solo
    type: docker
    id: acme-img
    domains:
      - cr.acme.test
    backend_registry: ghcr.io
    repository_name: hidden/solo
  - owner: acme
    name: twin
    type: docker
    id: twin-d
    domains:
      - cr.acme.test
    backend_registry: ghcr.io
    repository_name: acme/twin
  - owner: acme
    name: rocket
    type: file
    id: 01a2e08b-fbeb-77c6-a08c-439f4b38ec7c
    domains:
      - get.acme.test
    installer:
      main: true
    routes:
      - incoming_path: /dl/{version}/{file}
        outgoing_url: http://127.0.0.1:20819/acme/rocket/releases/download/v{version}/{file}
  - owner: acme
    name: twin
    type: file
    id: twin-f
    domains:
      - get.acme.test
    routes:
      - incoming_path: /t/{version}
        outgoing_url: https://f.orbit.test/t/{version}
  - owner: hidden
    name: solo
    type: file
    id: hidden-solo
    domains:
      - get.hidden.test
    routes:
      - incoming_path: /dl/{version}
        outgoing_url: https://f.orbit.test/{version}
  - owner: kim
    name: rocket
    type: file
    id: 01a2e08b-ffab-7d2c-b772-cc930b242289
    domains:
      - k.test
    routes:
      - incoming_path: /k/{version}
        outgoing_url: https://o.test/{version}
  - owner: orbit
    name: acme
    type: file
    id: 01a2e08c-0073-78f8-823a-7b2dc8c81a0c
    domains:
      - get.orbit.test
    routes:
      - incoming_path: /acme/{version}
        outgoing_url: https://o.test/{version}
  - owner: orbit
    name: orbit-secret
    type: file
    id: other
    domains:
      - get.orbit.test
    routes:
      - incoming_path: /o/{version}
        outgoing_url: https://f.orbit.test/o/{version}
  - owner: orbit
    name: rocket
    type: file
    id: orbit-rocket
    domains:
      - get.orbit.test
    routes:
      - incoming_path: /dl/{version}
        outgoing_url: https://f.orbit.test/{version}
  - owner: orbit
    name: secret
    type: file
    id: orbit-secret
    domains:
      - get.orbit.test
    routes:
      - incoming_path: /s/{version}
        outgoing_url: https://f.orbit.test/s/{version}

pixels:
  - owner: acme
    name: home
    id: 01a2e08b-fc9c-796c-b574-444d52f88524
    package: file/rocket
  - owner: orbit
    name: opx
    id: 01a2e08b-fc9c-7978-94a2-f5c499b4c596
    package: file/rocket
