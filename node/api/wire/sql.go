package wire

// TruncatedTrailer follows a truncated SQL response, and contains the minimum number of rows in
// the full result.
const TruncatedTrailer = "Tallygate-Truncated"
