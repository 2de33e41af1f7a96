// Package engines reads an archive in a real S3 server or a directory with other programs: a Trino cluster, and delta-rs. Their answers
// must be those of the node. `make e2e-full` installs them.
package engines
