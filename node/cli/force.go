package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/node/api"
)

// forceFlag is the flag of the commands whose changes a node refuses if they break downloads.
type forceFlag struct {
	Force bool `env:"-" help:"Make the change even if it breaks downloads. Without this flag, you are asked on a terminal, and the command fails elsewhere."`
}

// insistence is how a command with a [forceFlag] finds out whether its user wants a change that breaks downloads.
type insistence struct {
	force bool
	ask   func(ctx context.Context, question string) bool // nil without a terminal
}

func (f forceFlag) insistence(env *environment) *insistence {
	in := &insistence{force: f.Force}
	if isTerminal(env.stdin) && isTerminal(env.stderr) {
		in.ask = func(ctx context.Context, question string) bool { return agrees(ctx, env, question) }
	}
	return in
}

// send calls the function "send", with [api.ForceParam] in the query if the user insists. body must be nil or seekable.
//
// Others may change the catalog while a question waits. So after a yes, the change is only forced if its refusal is still the same.
func (in *insistence) send(ctx context.Context, query url.Values, body io.Reader, send func(url.Values) (*http.Response, error)) (*http.Response, error) {
	var agreed []string
	for !in.force {
		resp, err := send(query)
		refused, ok := errors.AsType[*api.Error](err)
		if !ok || refused.Code != api.CodeBreakingChange {
			return resp, err
		}
		if err := rewind(body); err != nil {
			return nil, err
		}

		causes := slicesx.Map(refused.Errors, func(e api.FieldError) string { return cmp.Or(e.Digest, e.Message) })
		if agreed != nil && slices.Equal(causes, agreed) {
			break
		}
		if err := in.confirm(ctx, factsOf(refused)); err != nil {
			return nil, err
		}
		agreed = causes
	}

	forced := url.Values{api.ForceParam: {"true"}}
	maps.Copy(forced, query)
	return send(forced)
}

func factsOf(refused *api.Error) string {
	var facts strings.Builder
	facts.WriteString("this change would break downloads:\n")
	for _, e := range refused.Errors {
		fmt.Fprintf(&facts, "  %s\n", e.Message)
	}
	return facts.String()
}

// confirm returns an error unless the user agrees to a refused change.
func (in *insistence) confirm(ctx context.Context, facts string) error {
	switch {
	case in.ask == nil:
		return errors.New(facts + "nothing was changed; to make the change anyway, add --force")
	case !in.ask(ctx, facts+"Make the change anyway?"):
		return errors.New("nothing was changed")
	}
	return nil
}

func rewind(body io.Reader) (err error) {
	if seeker, ok := body.(io.Seeker); ok {
		_, err = seeker.Seek(0, io.SeekStart)
	}
	return err
}
