package timestamp

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestParse(t *testing.T) {
	want := time.Date(2026, 11, 30, 9, 5, 0, 0, time.UTC)
	for _, s := range []string{
		"2026-11-30T09:05:00Z", "2026-11-30T10:05:00+01:00", "2026-11-30T09:05:00", "2026-11-30T09:05:00.000Z", "2026-11-30t09:05:00z",
		"2026-11-30T10:05:00+0100", "2026-11-30 09:05:00", "2026-11-30 09:05:00Z", "2026-11-30 09:05:00 UTC", "2026-11-30T09:05",
		"2026-11-30 09:05:00+00", "2026-11-30 10:05:00.000000+01", "2026-11-30 14:35:00+05:30", "2026-11-30 05:35:00 -03:30", // databases
		"2026-11-30 09:05:00 GMT", "2026-11-30 09:05:00 utc", "2026-11-30T09:05Z", "2026-11-30T09:05:00Z[UTC]", "20261130100500+01",
		"2026-11-30 09:05:00 +0000 UTC", "2026-11-30 10:05:00 +0100 UTC", "2026-11-30 14:50:00 +0545 +0545",
		"2026-11-30 10:05:00 +0100 CET", "2026-11-30T10:05:00+01:00[Europe/Prague]", "2026-11-30 12:05:00 +0300 +03",
		"20261130T090500Z", "20261130T0905", "20261130090500", "202611300905", "20261130090500000", "20261130090500.0Z",
		"2026/11/30 9:05", "2026-11-30 9:05:00", "2026-11-30 09:05:00,000",
		"1796029500", "1796029500.0", "1796029500,0", "1796029500000", "1796029500000000", "1796029500000000000", " 1796029500 ", "1.796029500E+09",
	} {
		got, err := Parse(s)
		require.NoError(t, err, "Parse(%q)", s)
		assert.WithinDuration(t, want, got, 0, "Parse(%q)", s)
		assert.Same(t, time.UTC, got.Location(), "time zone of Parse(%q)", s)
	}
	for s, want := range map[string]time.Time{
		"2026-11-30":                   time.Date(2026, 11, 30, 0, 0, 0, 0, time.UTC),
		"20261130":                     time.Date(2026, 11, 30, 0, 0, 0, 0, time.UTC),
		"946684800000":                 time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC),
		"946684800":                    time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC),
		"199912312359":                 time.Date(1999, 12, 31, 23, 59, 0, 0, time.UTC),
		"1890-01-01 00:57:44+00:57:44": time.Date(1890, 1, 1, 0, 0, 0, 0, time.UTC),
		"2026-11-30\u00A000:00:00.0000000019\u202FZ": time.Date(2026, 11, 30, 0, 0, 0, 1, time.UTC),
		"1890-01-01 00:57+0057":                      time.Date(1890, 1, 1, 0, 0, 0, 0, time.UTC),
	} {
		got, err := Parse(s)
		require.NoError(t, err, "Parse(%q)", s)
		assert.WithinDuration(t, want, got, 0, "Parse(%q)", s)
	}
}

func TestParseErrors(t *testing.T) {
	for want, texts := range map[error][]string{
		errForm: {
			"", "now", "-1", "0", "2026", "NaN", "Inf", "99999999999999999999", "2026-02-29", "2026-13-01", "20261301",
			"2026-11-30T25:00", "2026-11-30T24:01", "2026-11-30T10:60", "2026-11-30T10:00:61", "1796029500.x", "2026-11-30T10", "2026-11/30", "1,796,029,500", "12345678901", strings.Repeat("1", 65),
			"2026-11-30T24:00", "2016-12-31T23:59:60Z", "2026-11-30T09:05.5", "46356.3784722222", "46356", "46356,5", "05:00.1", "9:05:00",
		},
		errOrder:   {"30/11/2026", "11/30/2026 9:05", "30.11.2026 09:05:00", "3-4-26"},
		errZone:    {"2026-11-30 09:05:00 CST", "2026-11-30 09:05 PM", "2026-11-30 09:05:00 Europe/Prague", "2026-11-30T09:05:00 01:00", "2026-11-30 09:05:00+00 BC", "2026-11-30 09:05+25", "2026-11-30 09:05+1", "2026-11-30 09:05+01:61", "2026-11-30 09:05+01:00:61", "2026-11-30 10:05:00 CET", "2026-11-30 10:05:00 GMT+1"},
		errRounded: {"1.79603E+09", "1,79603E+12", "1.796e9", "1e300"},
	} {
		for _, s := range texts {
			if got, err := Parse(s); err != want { //nolint:errorlint // not wrapped
				t.Errorf("Parse(%q) = %v, %v; want %v", s, got, err, want)
			}
		}
	}
}

func TestTheLocalZoneDoesNotMatter(t *testing.T) {
	local := time.Local
	t.Cleanup(func() { time.Local = local })
	time.Local = time.FixedZone("CET", 3600)

	for _, s := range []string{"2026-11-30 09:05:00", "2026-11-30T10:05:00+01:00", "2026-11-30 11:05:00 +0200 CET", "1796029500"} {
		got, err := Parse(s)
		require.NoError(t, err, "Parse(%q)", s)
		assert.Equal(t, time.Date(2026, 11, 30, 9, 5, 0, 0, time.UTC), got, "Parse(%q)", s)
	}

	_, err := Parse("2026-11-30 10:05:00 CET")
	assert.ErrorIs(t, err, errZone, "the name of the local zone")
}

func TestParseInAppliesToTimesWithoutAZone(t *testing.T) {
	for _, s := range []string{
		"2026-11-30 10:05:00", "2026-11-30 10:05", "2026-11-30T10:05:00", "2026/11/30 10:05", "20261130100500",
		"2026-11-30T09:05:00Z", "2026-11-30 09:05 UTC", "2026-11-30 11:05:00+02", "1796029500",
	} {
		got, err := ParseIn(s, time.FixedZone("", 3600))
		require.NoError(t, err, "ParseIn(%q)", s)
		assert.Equal(t, time.Date(2026, 11, 30, 9, 5, 0, 0, time.UTC), got, "ParseIn(%q)", s)
	}
}

// Most live events have such times.
func TestRFC3339AllocatesNothing(t *testing.T) {
	for _, s := range []string{"2026-11-30T09:05:00Z", "2026-11-30T10:05:00.123+01:00"} {
		assert.Zero(t, testing.AllocsPerRun(100, func() { _, _ = Parse(s) }), "allocations of Parse(%q)", s)
	}
}

// Times written in any supported format parse to the same time.
func TestParseFormattedTimes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	layouts := []string{
		time.RFC3339Nano, "2006-01-02 15:04:05.999999999-07:00", "2006-01-02 15:04:05.999999999 -0700",
		"2006-01-02 15:04:05.999999999 -0700 MST", "20060102T150405.999999999Z0700", "20060102150405.999999999-0700", "2006/1/2 15:04:05,999999999 -0700",
	}
	for range 5000 {
		seconds := 1_000_000_000 + random.Int64N(7_800_000_000) // 2001 to 2248
		want := time.Unix(seconds, random.Int64N(1e9)).UTC()
		zone := time.FixedZone("", (random.IntN(96)-48)*15*60)
		forms := []string{
			fmt.Sprintf("%d.%09d", want.Unix(), want.Nanosecond()), fmt.Sprintf("%d.%06d", want.UnixMilli(), want.Nanosecond()%1e6),
			fmt.Sprintf("%d,%03d", want.UnixMicro(), want.Nanosecond()%1e3), strconv.FormatInt(want.UnixNano(), 10),
		}
		for _, layout := range layouts {
			forms = append(forms, want.In(zone).Format(layout))
		}
		hours := time.FixedZone("", (random.IntN(24)-12)*60*60)
		forms = append(forms, want.In(hours).Format("2006-01-02 15:04:05.999999999-07"))
		for _, s := range forms {
			got, err := Parse(s)
			require.NoError(t, err, "Parse(%q)", s)
			require.WithinDuration(t, want, got, 0, "Parse(%q)", s)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, s := range []string{"2026-11-30T09:05:00.5+01:00", "20261130090500123", "1796029500.25", "1.796029500E+09", "2026/1/2 9:05 UTC"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		got, err := Parse(s)
		if err != nil || got.Year() < 1 || got.Year() > 9999 {
			return
		}
		again, err := Parse(got.Format(time.RFC3339Nano))
		require.NoError(t, err, "Parse(%q) = %v, formatted and parsed again", s, got)
		assert.WithinDuration(t, got, again, 0, "Parse(%q) = %v, formatted and parsed again", s, got)
	})
}
