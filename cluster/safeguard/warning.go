package safeguard

import "errors"

// Warning is what an operator must know after a change or test that has succeeded.
type Warning string

// The warnings about an archive.
const (
	PublicBucket Warning = "The bucket is public: a request without keys has read the test file, so anybody who reaches the bucket " +
		"can read the events and the e-mail addresses of users. Make it private, or choose another one."
	EarlierCatalogs Warning = "Earlier catalogs in the folder _restore/ of the archive keep their old passphrase. " +
		"`tallygate restore --dry-run` with the URL of the archive lists them. Delete them if that passphrase has leaked."
	writerGone Warning = "The node wrote the archive, which gets no more updates. To continue, " + ChooseAnotherWriter + "."
)

// ErrPublic is returned by [Service.Test] for an archive that works, but needs no keys to be read. The test counts as passed.
var ErrPublic = errors.New("the bucket is public")
