package remedy

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestMessageAndItsParts(t *testing.T) {
	full := errors.New("the disk is full; it has 2 GB. Downloads continue")
	for name, tt := range map[string]struct {
		err             error
		message, remedy string
	}{
		"a clause follows a semicolon":   {Add(full, "delete files"), full.Error() + "; delete files", "delete files"},
		"a sentence follows a period":    {Add(full, "Delete files. Then wait"), full.Error() + ". Delete files. Then wait", "Delete files. Then wait"},
		"a wrapped error keeps its part": {fmt.Errorf("write: %w", Add(full, "wait")), "write: " + full.Error() + "; wait", "wait"},
		"another error stays whole":      {full, full.Error(), ""},
	} {
		t.Run(name, func(t *testing.T) {
			if got := tt.err.Error(); got != tt.message {
				t.Errorf("got the message %q, want %q", got, tt.message)
			}
			cause, remedy := Split(tt.err)
			assert.Equal(t, full.Error(), cause, "cause")
			assert.Equal(t, tt.remedy, remedy, "remedy")

			if !errors.Is(tt.err, full) {
				t.Error("the error doesn't wrap its cause")
			}
		})
	}
}
