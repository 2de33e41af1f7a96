package memory

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestALackIsShownForAnHour(t *testing.T) {
	w := &Watch{total: 512 << 20, log: slog.New(slog.DiscardHandler)}
	now := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	for _, step := range []struct {
		name   string
		after  time.Duration
		used   int64
		faults uint
		lacks  bool
	}{
		{name: "a cold start", used: 80 << 20, faults: 900},
		{name: "an import", after: time.Minute, used: 360 << 20, faults: 1800},
		{name: "other programs take the rest", after: time.Minute, used: 200 << 20, faults: 9000, lacks: true},
		{name: "soon afterwards", after: 59 * time.Minute, used: 200 << 20, faults: 9000, lacks: true},
		{name: "an hour later", after: 2 * time.Minute, used: 200 << 20, faults: 9000},
		{name: "a container near its limit", after: time.Minute, used: 480 << 20, faults: 9000, lacks: true},
	} {
		now = now.Add(step.after)
		w.judge(now, step.used, step.faults)
		if err := w.Lack(now); step.lacks {
			assert.Error(t, err, "%s: want a lack of memory", step.name)
		} else {
			assert.NoError(t, err, step.name)
		}
	}
}
