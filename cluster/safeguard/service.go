package safeguard

import (
	"context"
	"time"
)

// Service is the part of a node that uses a setting. Its methods work on any node of the cluster, and their errors contain no secrets.
type Service[V Value] interface {
	// Check returns an entered value in the form that is stored, with its defaults. It connects to nothing. A
	// mistake is a *[FieldError].
	Check(value V) (V, error)

	// Test tries a checked value against the real service, without storing it. recipient is used only for mail.
	Test(ctx context.Context, value V, recipient string) error

	// Status reports whether the stored setting is working.
	Status(ctx context.Context) Status
}

// Status describes whether a setting works. It contains no secrets.
type Status struct {
	LastSuccess time.Time `json:"last_success,omitzero"`
	Updating    bool      `json:"updating,omitempty"`    // the archive is being written
	Problem     string    `json:"problem,omitempty"`     // why it fails or is held back, or why that is unknown
	ReplacedOn  []string  `json:"replaced_on,omitempty"` // the names of the nodes whose flags replace the setting
}

// FieldError is a mistake in one field of a value.
type FieldError struct {
	Field   string // its name in JSON
	Message string // with the remedy, as in "must begin with https://"
}

func (e *FieldError) Error() string { return e.Field + " " + e.Message }
