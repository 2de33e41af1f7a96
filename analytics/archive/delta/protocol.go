package delta

import "slices"

// The Delta Lake type "timestamp" requires Parquet columns that are marked as adjusted to UTC. DuckDB's TIMESTAMP columns lack
// this mark, so their type is "timestamp_ntz", which needs a table feature. A log that was begun without the feature keeps the
// type "timestamp": changing the type would break the views on the table, and shut out older readers.

// timestampNTZ is the feature for timestamps without a time zone.
const timestampNTZ = "timestampNtz"

type protocol struct {
	Reader         int      `json:"minReaderVersion"`
	Writer         int      `json:"minWriterVersion"`
	ReaderFeatures []string `json:"readerFeatures,omitempty"`
	WriterFeatures []string `json:"writerFeatures,omitempty"`
}

var (
	lowestProtocol = protocol{Reader: 1, Writer: 2} // every reader supports it
	ntzProtocol    = protocol{Reader: 3, Writer: 7, ReaderFeatures: []string{timestampNTZ}, WriterFeatures: []string{timestampNTZ}}
)

// protocolFor returns the lowest protocol that supports the columns of a new table.
func protocolFor(columns []Column) *protocol {
	if slices.ContainsFunc(columns, func(c Column) bool { return c.Type == "TIMESTAMP" }) {
		return &ntzProtocol
	}
	return &lowestProtocol
}

// isNTZ reports whether the protocol requires the feature timestampNTZ, and no other feature.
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

// checkpointColumn returns the column in which a checkpoint stores the protocol.
func (p *protocol) checkpointColumn() Column {
	fields := "minReaderVersion INTEGER, minWriterVersion INTEGER"
	if p.isNTZ() {
		fields += ", readerFeatures VARCHAR[], writerFeatures VARCHAR[]"
	}
	return Column{"protocol", "STRUCT(" + fields + ")"}
}
