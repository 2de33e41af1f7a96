package api

import (
	"fmt"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/table"
)

// maxEndedInHeader keeps the header of a response within the 4 KB that proxies accept by default.
const maxEndedInHeader = 5

// EndedAddresses returns the addresses that a command would end. Call it before the command is proposed.
func (a *API) EndedAddresses(view *catalog.View, cmd *catalog.Command) []table.EndedAddress {
	if a.opts.Table == nil {
		return nil
	}
	return a.opts.Table().EndedAddresses(view, cmd)
}

// EndedWarnings returns a warning for each address up to a limit, and one that counts the rest.
func EndedWarnings(ended []table.EndedAddress, limit int) []string {
	warnings := slicesx.Map(ended[:min(len(ended), limit)], table.EndedAddress.String)
	if len(ended) > limit {
		warnings = append(warnings, fmt.Sprintf("this change ends %d addresses; only the first %d are listed", len(ended), limit))
	}
	return warnings
}
