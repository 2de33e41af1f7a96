package problems

import (
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/releases"
)

const storeGitHubToken = "`tallygate credential set --registry github.com --username NAME --password-stdin < FILE`"

// ForgeFaults returns the faults that keep the leader from reading releases. Each fault has its own title and remedy, so that
// nodes that don't know its kind can show it.
func ForgeFaults(token releases.TokenStatus, backlogs []releases.Backlog) (faults []Fault) {
	if isRefused(token) {
		faults = append(faults, tokenFault(token))
	}
	for _, b := range backlogs {
		faults = append(faults, backlogFault(b, token))
	}
	return faults
}

func (f Fault) ofForge() bool { return f.Kind == ForgeTokenRefused || f.Kind == ForgeLimit }

func isRefused(token releases.TokenStatus) bool { return token.Rejected || len(token.Forbidden) > 0 }

func tokenFault(token releases.TokenStatus) Fault {
	f := Fault{
		Kind: ForgeTokenRefused, Host: "github.com", Title: "GitHub refuses the gateway’s token",
		Detail: "The token is wrong, has expired or was revoked.",
		Remedy: "Create a new token, which needs no permissions.",
	}
	if !token.Rejected {
		f.Detail = "The token may not read " + someProjects(token.Forbidden) + "."
		f.Remedy = "Create a token of a kind and lifetime that the organization at GitHub allows."
	}

	if token.FromFile {
		f.Remedy += " Put it in the --github-token-file of each node, and restart them."
	} else {
		f.Remedy += " Store it with " + storeGitHubToken + "."
	}
	return f
}

func backlogFault(b releases.Backlog, token releases.TokenStatus) Fault {
	f := Fault{
		Kind: ForgeLimit, Host: b.Host,
		Title:  "The rate limit of " + b.Host + " leaves " + count(len(b.Projects), "repository", "repositories") + " unread",
		Detail: "The gateway has no list of releases for " + someProjects(b.Projects) + ".",
	}

	switch {
	case !b.TokenHelps:
		f.Remedy = "Ask the host’s administrator for a higher limit."
	case !token.Exists:
		f.Remedy = "Store a GitHub token, which needs no permissions, with " + storeGitHubToken + "."
	case isRefused(token):
		f.Remedy = "Replace the token that GitHub refuses."
	default:
		f.Remedy = "Use the token of a GitHub account that no other program uses."
	}
	f.Remedy += " Or wait for the next attempt at " + b.Retry.UTC().Format("15:04 UTC") + "."
	return f
}

func someProjects(projects []releases.Project) string {
	return some(slicesx.Map(projects, releases.Project.Page))
}
