package readings

import (
	"encoding/binary"
	"errors"
)

// The encoding begins with its version. Each reading then has a byte with a bit for each of its [fields] that differs from the
// expected value, these differences as varints, and its counts. A day of a counter takes about five bytes, and decoding is much
// faster than for compressed JSON. Every node keeps all readings in memory, and decodes them after a start.
const encodingVersion = 1

// ErrEncoding is returned for data that [Encode] of this release can't have written.
var ErrEncoding = errors.New("the readings are damaged, or have a newer format")

// fields are the numbers of a reading: At, Total, Undated, Since, From, To, and the number of Counts.
type fields [7]int64

// expectedAfter returns the fields that the next reading probably has.
func (f fields) expectedAfter() fields {
	return fields{f[0] + secondsPerDay, f[1], 0, 0, f[4] + min(f[4], 1), f[5] + min(f[5], 1), f[6]}
}

// Encode returns the stored form of readings.
func Encode(list []Reading) []byte {
	data := []byte{encodingVersion}
	var expected fields

	for _, r := range list {
		actual := fields{r.At, r.Total, r.Undated, r.Since, int64(r.From), int64(r.To), int64(len(r.Counts))}
		mask := len(data)
		data = append(data, 0)
		for i := range actual {
			if difference := actual[i] - expected[i]; difference != 0 {
				data[mask] |= 1 << i
				data = binary.AppendVarint(data, difference)
			}
		}

		for _, n := range r.Counts {
			data = binary.AppendVarint(binary.AppendVarint(data, int64(r.To-n.Date)), n.Downloads)
		}
		expected = actual.expectedAfter()
	}
	return data
}

// AppendDecoded appends the readings that [Encode] has written to a list.
func AppendDecoded(list []Reading, data []byte) ([]Reading, error) {
	if len(data) == 0 || data[0] != encodingVersion {
		return nil, ErrEncoding
	}
	data = data[1:]

	isDamaged := false
	next := func() int64 {
		value, size := binary.Varint(data)
		data, isDamaged = data[max(size, 0):], isDamaged || size <= 0
		return value
	}

	var f fields
	var counts []Count // the readings share its memory
	for len(data) > 0 {
		mask := data[0]
		data = data[1:]
		for i := range f {
			if mask&(1<<i) != 0 {
				f[i] += next()
			}
		}

		r := Reading{At: f[0], Total: f[1], Undated: f[2], Since: f[3], From: Date(f[4]), To: Date(f[5])}
		first := len(counts)
		for i := int64(0); i < f[6] && !isDamaged; i++ {
			if counts == nil {
				counts = make([]Count, 0, len(data)/4)
			}
			counts = append(counts, Count{r.To - Date(next()), next()})
		}
		if isDamaged {
			return nil, ErrEncoding
		}

		if len(counts) > first {
			r.Counts = counts[first:len(counts):len(counts)]
		}
		list, f = append(list, r), f.expectedAfter()
	}
	return list, nil
}
