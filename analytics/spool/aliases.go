package spool

import "github.com/tallygate/tallygate/analytics/status"

// The types that this package shares with the command line. See package [status].
type (
	Status       = status.Spool
	ReaderStatus = status.SpoolReader
	Segment      = status.Segment
)
