package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"unicode/utf8"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/cluster/safeguard"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/node/config"
)

type safeguardsCommand struct {
	List      safeguardsListCommand      `cmd:"" help:"Show the archive, the mail server and the heartbeat, without their secrets."`
	Archive   safeguardsArchiveCommand   `cmd:"" help:"Test a bucket, and keep a continuous backup in it."`
	Mail      safeguardsMailCommand      `cmd:"" help:"Set the mail server that sends notifications."`
	Heartbeat safeguardsHeartbeatCommand `cmd:"" help:"Test the URL of an outside monitor, and request it every five minutes."`
	Test      safeguardsTestCommand      `cmd:"" help:"Test a stored setting."`
	Remove    safeguardsRemoveCommand    `cmd:"" help:"Remove a setting. An archive's files are kept."`
	Resume    safeguardsResumeCommand    `cmd:"" help:"Resume the messages, the archive and the export after a restore. The node that you ask then writes the archive."`
}

func (*safeguardsCommand) Help() string {
	return `Secrets are read from files, or with - from standard input. One that you leave out is kept, unless the host changes.

  tallygate safeguards archive s3://acme/gate --access-key-file id --secret-key-file key --passphrase-file passphrase
  tallygate safeguards mail smtps://mail.acme.org --user gate@acme.org --password-file password --to kim@acme.org
  tallygate safeguards heartbeat --url-file monitor`
}

const safeguardsPath = "/v1/safeguards"

type safeguardsListCommand struct {
	remote
	output
}

func (c *safeguardsListCommand) Run(ctx context.Context, env *environment) error {
	var answer wire.Safeguards
	if err := c.ask(ctx, "GET", safeguardsPath, nil, nil, &answer); err != nil {
		return err
	}

	if answer.Paused {
		fmt.Fprintln(env.stderr, "warning: this restored copy sends no messages, and writes no archive and no export, until you run `tallygate safeguards resume`")
	}
	return list(c.output, env.stdout, answer.Safeguards, "KIND,TARGET,NODE,STATE", func(s safeguard.Summary) []any {
		state := safeguardState(s)
		if len(s.ReplacedOn) > 0 {
			state += "; flags apply instead on " + strings.Join(s.ReplacedOn, ", ")
		}
		return []any{s.Kind, cmp.Or(s.Target, "-"), cmp.Or(s.Node, "-"), state}
	})
}

func safeguardState(s safeguard.Summary) string {
	switch {
	case !s.Set:
		return "not set"
	case s.Paused:
		return "paused; run `tallygate safeguards resume`"
	case s.Problem != "":
		return oneLine(s.Problem)
	case s.LastSuccess.IsZero():
		return "set; no result yet"
	}

	state := "last worked " + s.LastSuccess.UTC().Format("2006-01-02 15:04 MST")
	if s.Updating {
		state += "; updating"
	}
	return state
}

type safeguardsArchiveCommand struct {
	remote
	URL            string `arg:"" name:"url" help:"The bucket: https://HOST/BUCKET/PREFIX, or s3://BUCKET/PREFIX at Amazon S3."`
	Node           string `env:"-" help:"Analytics node that writes the archive. Default: its present writer, or else the node that you ask." placeholder:"NAME"`
	AccessKeyFile  string `env:"-" help:"File with the bucket's access key ID." placeholder:"FILE"`
	SecretKeyFile  string `env:"-" help:"File with the bucket's secret key." placeholder:"FILE"`
	PassphraseFile string `env:"-" help:"File with the passphrase that encrypts the catalog's secrets, in its first line." placeholder:"FILE"`
}

func (c *safeguardsArchiveCommand) Run(ctx context.Context, env *environment) error {
	accessKey, errAccess := secretIn(env, "--access-key-file", c.AccessKeyFile, text.Secret)
	secretKey, errSecret := secretIn(env, "--secret-key-file", c.SecretKeyFile, text.Secret)
	phrase, errPhrase := secretIn(env, "--passphrase-file", c.PassphraseFile, config.Passphrase)
	if err := errors.Join(errAccess, errSecret, errPhrase); err != nil {
		return err
	}

	var before safeguard.Summary
	if err := c.ask(ctx, "GET", safeguardsPath+"/archive", nil, nil, &before); err != nil {
		return err
	}
	archive := safeguard.Archive{URL: c.URL, Node: c.Node, AccessKey: accessKey, SecretKey: secretKey, Passphrase: phrase}
	saved, err := c.setSafeguard(ctx, env, archive, "")
	if err != nil {
		return err
	}

	fmt.Fprintf(env.stdout, "Tested and saved. Node %s writes the archive. Its events aren't encrypted.\n%s\n", saved.Node, safeguard.OtherAddresses)
	oldPlace, _, _ := strings.Cut(before.Target, "?")
	newPlace, _, _ := strings.Cut(saved.Target, "?")
	if before.Set && oldPlace != newPlace {
		fmt.Fprintln(env.stdout, safeguard.LeftBehind)
	}
	if saved.RestoreCommand == "" {
		return otherVersion("the archive is set, but the node sent no command that restores it")
	}
	_, err = fmt.Fprintf(env.stdout, "Keep both keys, the passphrase and this command away from the server:\n\n%s\n\nThe file credentials has this form:\n\n%s\n",
		saved.RestoreCommand, safeguard.CredentialsFile)
	return err
}

type safeguardsMailCommand struct {
	remote
	Server       string `arg:"" help:"smtp://HOST[:PORT] for STARTTLS, or smtps://HOST[:PORT]."`
	User         string `env:"-" help:"Username at the mail server. Default: no authentication." placeholder:"NAME"`
	PasswordFile string `env:"-" help:"File with the user's password." placeholder:"FILE"`
	Sender       string `env:"-" help:"Sender of the messages. Default: the user, if that is an e-mail address." placeholder:"ADDRESS"`
	To           string `env:"-" help:"Save only if the server accepts a test message to this address." placeholder:"ADDRESS"`
}

func (c *safeguardsMailCommand) Run(ctx context.Context, env *environment) error {
	password, err := secretIn(env, "--password-file", c.PasswordFile, text.Secret)
	if err != nil {
		return err
	}
	if _, err := c.setSafeguard(ctx, env, safeguard.Mail{Server: c.Server, User: c.User, Password: password, Sender: c.Sender}, c.To); err != nil {
		return err
	}

	result := "Saved. " + safeguard.KindMail.Passed()
	if c.To == "" {
		result = "Saved, but not tested. To test it, run: tallygate safeguards test mail --to ADDRESS"
	}
	_, err = fmt.Fprintln(env.stdout, result)
	return err
}

type safeguardsHeartbeatCommand struct {
	remote
	URLFile string `name:"url-file" required:"" env:"-" help:"File with the monitor's secret URL." placeholder:"FILE"`
}

func (c *safeguardsHeartbeatCommand) Run(ctx context.Context, env *environment) error {
	monitor, err := secretIn(env, "--url-file", c.URLFile, text.Secret)
	if err != nil {
		return err
	}
	if _, err := c.setSafeguard(ctx, env, safeguard.Heartbeat{URL: monitor}, ""); err != nil {
		return err
	}

	_, err = fmt.Fprintln(env.stdout, "Saved.", safeguard.KindHeartbeat.Passed(),
		"Set its period to 5 minutes, and its grace time to 15 minutes. In Uptime Kuma, set the interval to 1200 seconds.")
	return err
}

// setSafeguard stores a value, and names the nodes that won't use it.
func (c *remote) setSafeguard(ctx context.Context, env *environment, value safeguard.Value, recipient string) (saved safeguard.Summary, err error) {
	err = c.ask(ctx, "PUT", safeguardsPath+"/"+string(value.Kind()), recipientQuery(recipient), value, &saved)
	if len(saved.ReplacedOn) > 0 {
		fmt.Fprintf(env.stderr, "warning: %s replaces this setting on %s\n", saved.Kind.Flag(), strings.Join(saved.ReplacedOn, ", "))
	}
	return saved, err
}

func recipientQuery(recipient string) url.Values {
	if recipient == "" {
		return nil
	}
	return url.Values{"to": {recipient}}
}

// secretIn returns the secret in the file that a flag names, or "" without the flag. Errors leave out the file's name,
// because people type the secret there by mistake.
func secretIn(env *environment, flag, file string, decode func([]byte) string) (string, error) {
	if file == "" {
		return "", nil
	}
	data, err := readInput(file, env.stdin)
	if err != nil {
		return "", usage("%s must name a file that you can read, or be - for standard input", flag)
	}

	secret := decode(data)
	switch {
	case secret == "":
		return "", usage("the file of %s is empty", flag)
	case !utf8.ValidString(secret): // JSON encoding would replace the invalid bytes
		return "", usage("the file of %s has letters that aren't UTF-8; save it as UTF-8", flag)
	case strings.Contains(secret, "\x00"):
		return "", usage("the file of %s %s", flag, text.ZeroBytes)
	}
	return secret, nil
}

type safeguardsTestCommand struct {
	remote
	Kind string `arg:"" name:"setting" enum:"archive,mail,heartbeat" help:"One of archive, mail and heartbeat."`
	To   string `env:"-" help:"Recipient of the test message. Mail needs it." placeholder:"ADDRESS"`
}

func (c *safeguardsTestCommand) Run(ctx context.Context, env *environment) error {
	if err := c.ask(ctx, "POST", safeguardsPath+"/"+c.Kind+"/test", recipientQuery(c.To), struct{}{}, nil); err != nil {
		return err
	}
	_, err := fmt.Fprintln(env.stdout, safeguard.Kind(c.Kind).Passed())
	return err
}

type safeguardsRemoveCommand struct {
	remote
	Kind string `arg:"" name:"setting" enum:"archive,mail,heartbeat" help:"One of archive, mail and heartbeat."`
}

func (c *safeguardsRemoveCommand) Run(ctx context.Context, env *environment) error {
	if err := c.ask(ctx, "DELETE", safeguardsPath+"/"+c.Kind, nil, nil, nil); err != nil {
		return err
	}
	_, err := fmt.Fprintln(env.stdout, "Removed.", safeguard.Kind(c.Kind).AfterRemoval())
	return err
}

type safeguardsResumeCommand struct{ remote }

func (c *safeguardsResumeCommand) Run(ctx context.Context, env *environment) error {
	var answer wire.Resumed
	if err := c.ask(ctx, "POST", safeguardsPath+"/resume", nil, nil, &answer); err != nil {
		return err
	}

	resumed := slicesx.Strings(answer.Resumed)
	if answer.Copy {
		resumed = append(resumed, "messages", "and all else that the restore had paused")
	}

	result := "Nothing is paused."
	if len(resumed) > 0 {
		result = "Resumed: " + strings.Join(resumed, ", ") + "."
	}
	_, err := fmt.Fprintln(env.stdout, result)
	return err
}
