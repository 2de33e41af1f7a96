package wire

// EraseSealedRequest is the body of a request to apply the erasures to an archive's sealed months.
type EraseSealedRequest struct {
	Confirm bool `json:"confirm"` // false: only count what would change
}
