// Package engines reads an archive in a real S3 server or a directory with other programs: a Trino cluster, and delta-rs. Their
// query results must match the node's results. `make e2e-full` installs these programs.
package engines
