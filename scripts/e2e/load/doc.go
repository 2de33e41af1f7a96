// Package load pulls images with many concurrent clients, from a registry in the test process that
// counts its requests.
//
// The tests run with small numbers by default. With -full, 5,000 clients pull one image, and 100 blobs of 100 MiB are
// proxied in parallel.
package load
