package delta

import "slices"

// The protocol's type timestamp requires files that are marked as adjusted to UTC. Those with DuckDB's TIMESTAMP aren't, so their
// type is timestamp_ntz, which needs a feature. A log that was begun without the feature keeps timestamp: another type would
// break the views on it, and shut out its older readers.

// timestampNTZ is the feature for timestamps without a time zone.
const timestampNTZ = "timestampNtz"

type protocol struct {
	Reader         int      `json:"minReaderVersion"`
	Writer         int      `json:"minWriterVersion"`
	ReaderFeatures []string `json:"readerFeatures,omitempty"`
	WriterFeatures []string `json:"writerFeatures,omitempty"`
}

var (
	lowestProtocol = protocol{Reader: 1, Writer: 2} // every reader has it
	ntzProtocol    = protocol{Reader: 3, Writer: 7, ReaderFeatures: []string{timestampNTZ}, WriterFeatures: []string{timestampNTZ}}
)

// protocolFor returns the lowest protocol for a new table with some columns.
func protocolFor(columns []Column) *protocol {
	if slices.ContainsFunc(columns, func(c Column) bool { return c.Type == "TIMESTAMP" }) {
		return &ntzProtocol
	}
	return &lowestProtocol
}

// isNTZ reports whether the protocol has the feature timestampNTZ, and no other.
func (p *protocol) isNTZ() bool {
	hasVersions := p.Reader == ntzProtocol.Reader && p.Writer == ntzProtocol.Writer
	return hasVersions && slices.Equal(p.ReaderFeatures, ntzProtocol.ReaderFeatures) && slices.Equal(p.WriterFeatures, ntzProtocol.WriterFeatures)
}

// isSupported reports whether this package may write to a table with the protocol.
func (p *protocol) isSupported() bool {
	return p.isNTZ() || p.Reader <= lowestProtocol.Reader && p.Writer <= lowestProtocol.Writer
}

// typeOf returns the type of a column in the schema.
func (p *protocol) typeOf(c Column) any {
	if c.Type == "TIMESTAMP" && p.isNTZ() {
		return "timestamp_ntz"
	}
	return types[c.Type]
}

// checkpointColumn returns the column of a checkpoint that has the protocol.
func (p *protocol) checkpointColumn() Column {
	fields := "minReaderVersion INTEGER, minWriterVersion INTEGER"
	if p.isNTZ() {
		fields += ", readerFeatures VARCHAR[], writerFeatures VARCHAR[]"
	}
	return Column{"protocol", "STRUCT(" + fields + ")"}
}
