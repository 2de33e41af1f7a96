package safeguard

import "github.com/tallygate/tallygate/cluster/lib/shell"

// This file contains the texts that pages and commands share.

// CredentialsFile is the form of the file "credentials" that [RestoreCommand] reads.
const CredentialsFile = "[default]\naws_access_key_id = ACCESS_KEY\naws_secret_access_key = SECRET_KEY"

// RestoreCommand returns the command that restores an archive to an absolute path, with the files "credentials" and "passphrase".
func RestoreCommand(archiveURL, dataDir string) string {
	return "tallygate restore " + shell.Quote(archiveURL) + " --archive-credentials credentials --passphrase-file passphrase --data-dir " + shell.Quote(dataDir)
}

// MergeCommand is like [RestoreCommand], but only adds the archive's events to a stopped node.
func MergeCommand(archiveURL, dataDir string) string {
	return "tallygate restore " + shell.Quote(archiveURL) + " --statistics-only --archive-credentials credentials --data-dir " + shell.Quote(dataDir)
}

// ChooseAnotherWriter is the remedy for an archive whose node is gone. It continues a sentence.
const ChooseAnotherWriter = "choose another node and an empty prefix for the archive on the Safeguards page, " +
	"or with `tallygate safeguards archive URL --node NAME`, and keep the new restore command. Keep the old prefix until the new one is complete"

// LeftBehind is what operators must know when they move or remove the archive.
const LeftBehind = "Nothing is deleted at the old place, and erasures and expiry no longer reach it."

// OtherAddresses is what the test of a bucket can't know.
const OtherAddresses = "The test can't see whether the bucket is published at another address, as with r2.dev or a custom domain at Cloudflare R2, " +
	"Garage's website endpoint, or a CDN. Check that at your service."

var texts = map[Kind]struct{ flag, passed, afterRemoval string }{
	KindArchive:   {"--archive-url", "A test file was written to the bucket, read back and deleted. " + OtherAddresses, LeftBehind},
	KindMail:      {"--smtp-url", "The server accepted a test message. Check that it arrives.", "Only nodes with --smtp-url still send e-mail."},
	KindHeartbeat: {"", "The monitor accepted a request. Check that it shows there.", "Pause the monitor, or it will raise an alarm."},
}

// Flag returns the flag that replaces the setting on a node, or "".
func (k Kind) Flag() string { return texts[k].flag }

// Passed returns the message for a successful test of the setting.
func (k Kind) Passed() string { return texts[k].passed }

// AfterRemoval returns the message that explains the consequences of removing the setting.
func (k Kind) AfterRemoval() string { return texts[k].afterRemoval }
