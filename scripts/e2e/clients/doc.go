// Package clients pulls images through the gateway with common clients, over TLS with a private CA.
// One registry uses tokens and stores its blobs on another host, the other has no authentication.
//
// By default, the tests run a few fast clients and the main cases. With -full they run all, and
// with -write FILE they write the results as docs/reference/clients.md. moby 2 is tested through its API, and
// containers/image, the library of podman, buildah and skopeo, with imagecopy.
package clients
