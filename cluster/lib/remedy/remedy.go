// Package remedy keeps the cause of an error apart from what to do about it. Logs and commands print both as one
// message, and lists of problems show them separately.
package remedy

import (
	"errors"
	"unicode"
	"unicode/utf8"
)

// Error is an error with its remedy.
type Error struct {
	Cause error

	// Remedy follows the cause after a semicolon, or after a period if it starts with a capital letter.
	Remedy string
}

// Add returns an [*Error]. cause must not be nil.
func Add(cause error, remedy string) error { return &Error{Cause: cause, Remedy: remedy} }

func (e *Error) Error() string {
	first, _ := utf8.DecodeRuneInString(e.Remedy)
	if unicode.IsUpper(first) {
		return e.Cause.Error() + ". " + e.Remedy
	}
	return e.Cause.Error() + "; " + e.Remedy
}

func (e *Error) Unwrap() error { return e.Cause }

// Split returns the cause and the remedy of the first [*Error] in err's tree, without the text that wrapping errors add. Any
// other error, such as one that another node sent as text, is returned whole as the cause.
func Split(err error) (cause, remedy string) {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Cause.Error(), e.Remedy
	}
	return err.Error(), ""
}
