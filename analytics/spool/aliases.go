package spool

import "github.com/tallygate/tallygate/analytics/status"

// Status and its parts are in package [status], so that the command line can use them without NATS.
//
//nolint:revive // documented there
type (
	Status       = status.Spool
	ReaderStatus = status.SpoolReader
	Segment      = status.Segment
)
