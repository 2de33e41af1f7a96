package event

import (
	"crypto/md5"
	"encoding/hex"
	"strings"
)

// A unique ID identifies one event, so that sending the event again replaces the stored copy. It doesn't identify a source.
//
// A unique ID that contains something private is stored as its hash. Stores treat an ID and its hash as the same ID, because an
// event may be stored before an erasure and sent again afterwards. The hash is MD5, which stores already use to list IDs. Nothing
// relies on its resistance to collisions.

// The beginnings of unique IDs.
const (
	HashedPrefix = "md5:" // see [HashedID]
	LoggedPrefix = "log:" // a line of an access log
)

// HashedID returns the hashed form of a unique ID, which may have that form already.
func HashedID(uniqueID string) string {
	sum := SumOfID(uniqueID)
	return HashedPrefix + hex.EncodeToString(sum[:])
}

// SumOfID returns the hash of a unique ID. An ID and its [HashedID] give the same result.
func SumOfID(uniqueID string) (sum [md5.Size]byte) {
	digits, hasPrefix := strings.CutPrefix(uniqueID, HashedPrefix)
	isHashed := hasPrefix && len(digits) == 2*md5.Size && strings.Trim(digits, "0123456789abcdef") == ""
	if !isHashed {
		return md5.Sum([]byte(uniqueID))
	}

	_, _ = hex.Decode(sum[:], []byte(digits))
	return sum
}

// IsGeneratedID reports whether an import has made a unique ID for a line or a row.
func IsGeneratedID(uniqueID string) bool {
	series, _ := SplitLineID(uniqueID)
	return series != "" || strings.HasPrefix(uniqueID, LoggedPrefix) || strings.HasPrefix(uniqueID, RowPrefix)
}
