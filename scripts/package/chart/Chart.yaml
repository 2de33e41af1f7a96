apiVersion: v2
name: tallygate
description: "Download gateway: packages and images on your own domain, with downloads by version and country"
type: application
version: 0.3.0
