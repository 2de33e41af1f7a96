package safeguard

// Warning is what an operator must know after a change that has succeeded.
type Warning string

// The warnings about an archive.
const (
	EarlierCatalogs Warning = "Earlier catalogs in the folder _restore/ of the archive keep their old passphrase. " +
		"`tallygate restore --dry-run` with the URL of the archive lists them. Delete them if that passphrase has leaked."
	writerGone Warning = "The node wrote the archive, which gets no more updates. To continue, " + ChooseAnotherWriter + "."
)

// StillPaused is for a setting that was saved in a restored copy.
const StillPaused Warning = "this restored copy doesn't use the setting until you run `tallygate safeguards resume`"
