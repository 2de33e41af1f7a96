package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/routing/address"
	"github.com/tallygate/tallygate/ui/figures/firststeps"
)

type setupCommand struct {
	remote
	output
	forceFlag
	Name        string        `arg:"" optional:"" help:"Domain at which people reach the gateway, such as get.example.org. The admin pages are then public at /admin. Without it, the command asks, or checks the one that is set."`
	IP          string        `name:"ip" env:"-" help:"Public IP address for the DNS record, if the node doesn't know it." placeholder:"ADDR"`
	LetsEncrypt *bool         `name:"lets-encrypt" env:"-" negatable:"" help:"Get certificates from Let's Encrypt, and accept its terms. Default: the command asks."`
	Databases   *bool         `env:"-" negatable:"" help:"Download two free databases of countries and companies from db-ip.com, and keep them up to date. Default: yes, when an address is set; a terminal asks first."`
	Wait        time.Duration `env:"-" default:"15m" help:"How long to wait until all checks pass. 0s: check once, as with -o json or yaml, which print the result without failing." placeholder:"DURATION"`
	Local       bool          `env:"-" help:"Remove the address and all former ones: the gateway is only used on this machine."`
}

// setupPause is the time between two checks.
const setupPause = 2 * time.Second

var errChecksPending = errors.New("the address is stored, but not all checks pass yet; run `tallygate setup` to check again")

func (c *setupCommand) Run(ctx context.Context, env *environment) error {
	if c.Local {
		c.insists = c.insistence(env)
		return c.removeAddress(ctx, env.stdout)
	}

	status, err := c.addressStatus(ctx)
	if err != nil {
		return err
	}

	prompt := newPrompter(env)
	settings, err := c.completeSettings(ctx, prompt, status)
	if err != nil {
		return err
	}
	setsAddress := settings != (address.Answer{})
	if setsAddress {
		settings.Name = cmp.Or(settings.Name, status.Name)
		if status, err = c.setAddress(ctx, settings); err != nil {
			return err
		}
	}

	// Downloads may arrive as soon as the DNS record exists, so this comes before the wait.
	if err := c.settleDatabases(ctx, env, prompt, setsAddress); err != nil {
		return err
	}

	if c.Output != "table" {
		return c.encode(env.stdout, status)
	}

	needsIP := len(status.Records) == 0 && status.Checks[0].State != address.Done
	if needsIP {
		ip := askForIP(ctx, prompt)
		if ip == "" {
			return usage("the address is stored, but its DNS record needs the public IP address of this server: run `tallygate setup --ip ADDR`")
		}
		if status, err = c.setAddress(ctx, address.Answer{Name: status.Name, IP: ip}); err != nil {
			return err
		}
	}

	if err := printInstructions(env.stdout, status); err != nil {
		return err
	}
	return c.awaitChecks(ctx, env.stdout, status)
}

// askForIP returns a public IP address, or "" if the user gives none. It gives up after three answers, because they may come from
// a program that never ends.
func askForIP(ctx context.Context, prompt prompter) string {
	question := "What is the public IP address of this server? Your hosting provider or router shows it:"
	for range 3 {
		answer, _ := prompt.ask(ctx, question)
		ip, err := address.ParseIP(answer)
		if err == nil {
			return ip
		}
		question = fmt.Sprintf("The address %v:", err)
	}
	return ""
}

// settleDatabases lets the nodes download the network databases, unless the user declines. A download that is recorded without them
// never gets a country, so a script that sets the address agrees by default. A script that only runs the checks changes nothing.
func (c *setupCommand) settleDatabases(ctx context.Context, env *environment, prompt prompter, setsAddress bool) error {
	if c.Databases != nil {
		return c.ask(ctx, "PATCH", "/v1/setup", nil, firststeps.Change{FreeDatabases: c.Databases}, nil)
	}

	asks := isTerminal(env.stdin)
	if !asks && !setsAddress {
		return nil
	}

	var node wire.Status
	if err := c.ask(ctx, "GET", "/v1/status", nil, nil, &node); err != nil {
		return err
	}
	if !slices.ContainsFunc(node.Steps, func(s firststeps.Step) bool { return s.Name == firststeps.Networks && s.IsOpen() }) {
		return nil
	}

	if asks {
		answer, ok := prompt.ask(ctx, "Countries and companies need two free databases, and can't be added to earlier downloads.\n"+
			"Download them from db-ip.com, and keep them up to date? [Y/n]")
		if !ok || !isYes(answer) {
			return nil
		}
	}

	if err := c.ask(ctx, "PATCH", "/v1/setup", nil, firststeps.Change{FreeDatabases: new(true)}, nil); err != nil {
		return err
	}
	_, err := fmt.Fprintln(env.stderr, "The databases of countries and companies are being downloaded from db-ip.com. To see the progress, run: tallygate status")
	return err
}

// completeSettings returns the settings from the command line, and prompts for the settings that are neither given there nor
// stored on the node. The result is zero if there is nothing to change.
func (c *setupCommand) completeSettings(ctx context.Context, prompt prompter, status address.Status) (address.Answer, error) {
	settings := address.Answer{Name: c.Name, IP: c.IP, LetsEncrypt: c.LetsEncrypt}
	if settings.Name == "" && status.Name != "" {
		return settings, nil
	}

	if settings.Name == "" {
		settings.Name, _ = prompt.ask(ctx, "Where will people reach this gateway? Enter a domain that you own, such as get.example.org:")
	}
	if settings.Name == "" {
		return address.Answer{}, usage("missing domain: run `tallygate setup get.example.org` with your own domain")
	}
	if _, err := address.Parse(settings.Name); err != nil {
		return address.Answer{}, usage("name: %v", err)
	}

	if settings.LetsEncrypt == nil && !status.Issues {
		answer, ok := prompt.ask(ctx, "Get HTTPS certificates from Let's Encrypt, and accept its terms (https://letsencrypt.org/repository/)? [Y/n]")
		if !ok {
			return address.Answer{}, usage("missing answer: add --lets-encrypt or --no-lets-encrypt")
		}
		settings.LetsEncrypt = new(isYes(answer))
	}
	return settings, nil
}

// addressStatus returns the gateway's address with the results of its checks.
func (c *setupCommand) addressStatus(ctx context.Context) (status address.Status, err error) {
	err = c.ask(ctx, "GET", "/v1/address", nil, nil, &status)
	return status, err
}

// setAddress stores the settings, and returns the new status.
func (c *setupCommand) setAddress(ctx context.Context, settings address.Answer) (address.Status, error) {
	if err := c.ask(ctx, "PUT", "/v1/address", nil, settings, nil); err != nil {
		return address.Status{}, err
	}
	return c.addressStatus(ctx)
}

func (c *setupCommand) removeAddress(ctx context.Context, out io.Writer) error {
	if c.Name != "" {
		return usage("--local removes the address, so leave out %s", c.Name)
	}
	if err := c.ask(ctx, "PUT", "/v1/address", nil, address.Answer{Local: true}, nil); err != nil {
		return err
	}

	_, err := fmt.Fprintln(out, "The gateway has no address. Restart the nodes to close the ports that they opened for it.")
	return err
}

// awaitChecks prints each check when it changes, until all pass or the time is up.
func (c *setupCommand) awaitChecks(ctx context.Context, out io.Writer, status address.Status) error {
	deadline := time.Now().Add(c.Wait)
	shown := map[address.Check]bool{}
	for {
		for _, check := range status.Checks {
			if !shown[check] {
				shown[check] = true
				printAddressCheck(out, check)
			}
		}

		if status.Done {
			_, err := fmt.Fprintf(out, "\nPeople reach this gateway at https://%s. The admin pages are at %s.\nTo sign in, run: tallygate user sign-in-link\n",
				status.Name, status.AdminURL)
			return err
		}
		if !time.Now().Before(deadline) {
			return errChecksPending
		}

		err := loop.Sleep(ctx, setupPause)
		if err != nil { // the user has interrupted the command
			return errChecksPending
		}
		if status, err = c.addressStatus(ctx); err != nil {
			return err
		}
	}
}

// printInstructions prints the flags of the node that override the address, and the DNS records that are missing.
func printInstructions(out io.Writer, status address.Status) error {
	for _, text := range status.Overrides {
		fmt.Fprintln(out, text)
	}
	if !status.LacksRecords() {
		return nil
	}

	fmt.Fprintf(out, "\nWhere you manage the domain %s, add:\n\n", status.Zone)
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "  TYPE\tNAME\tVALUE")
	for _, r := range status.Records {
		fmt.Fprintf(w, "  %s\t%s\t%s\n", r.Type, r.Name, r.Value)
	}
	fmt.Fprintln(w)
	return w.Flush()
}

func printAddressCheck(out io.Writer, check address.Check) {
	fmt.Fprintf(out, "%-8s %s: %s\n", check.State, check.Title, check.Text)
	if check.Todo != "" {
		fmt.Fprintf(out, "%8s %s\n", "", check.Todo)
	}
}
