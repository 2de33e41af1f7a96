package notify

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/origin"
)

// body returns the request body of a channel.
func body(c Channel, m Message, details, unsubscribe string) any {
	switch c {
	case Slack:
		return slackBody(m, details, unsubscribe)
	case Discord:
		return discordBody(m, details, unsubscribe)
	case Teams:
		return teamsBody(m, details, unsubscribe)
	}

	m.Path = ""
	return struct {
		Message
		URL         string `json:"url"`
		Unsubscribe string `json:"unsubscribe_url"`
	}{m, details, unsubscribe}
}

// statusError is returned if a webhook rejects a message.
type statusError struct {
	code   int
	reason string        // given by the webhook, or empty
	wait   time.Duration // delay that the webhook asks for, or zero
}

func (e *statusError) Error() string {
	text := strings.TrimSpace(fmt.Sprintf("the webhook returned status %d %s", e.code, http.StatusText(e.code)))
	if e.reason != "" {
		text += ": " + e.reason
	}
	return text
}

// plainReason matches a few words without digits. Only such responses are shown: users choose the webhook's URL, and must not be
// able to use it to read web pages, addresses or keys.
var plainReason = regexp.MustCompile(`^[A-Za-z][A-Za-z _.,'-]{0,79}$`)

// reason returns why a chat refuses a message, or "". Slack sends a code as text, Discord and Mattermost a
// message in JSON, and Teams an error with a code.
func reason(status int, body []byte) string {
	if status/100 != 4 {
		return ""
	}

	var refusal struct {
		Message string
		Error   struct{ Code string }
	}
	_ = json.Unmarshal(body, &refusal) // other responses leave the fields empty
	return slicesx.Find([]string{refusal.Message, refusal.Error.Code, strings.TrimSpace(string(body))}, plainReason.MatchString)
}

// keyPrefix begins the signing keys of Standard Webhooks.
const keyPrefix = "whsec_"

func newSigningKey() string {
	key := make([]byte, 32)
	rand.Read(key)
	return keyPrefix + base64.StdEncoding.EncodeToString(key)
}

// sign returns the signature of a request (https://www.standardwebhooks.com).
func sign(key, id, sent string, body []byte) (string, error) {
	secret, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(key, keyPrefix))
	if err != nil {
		return "", fmt.Errorf("read the signing key: %w", err)
	}

	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte(id + "." + sent + "."))
	mac.Write(body)
	return "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil)), nil
}

// post sends a message to a webhook. Its errors don't contain the URL, which is a secret.
func (s *Service) post(ctx context.Context, sub *Subscription, m Message) error {
	req, err := s.newRequest(ctx, sub, m)
	if err != nil {
		return err
	}

	resp, err := s.client.Do(req)
	if err != nil {
		return withoutURL(err, req.URL.Host)
	}
	defer resp.Body.Close()

	answer, _ := io.ReadAll(io.LimitReader(resp.Body, 64<<10)) // also keeps the connection for the next message
	if resp.StatusCode < 200 || resp.StatusCode > 299 {
		return &statusError{code: resp.StatusCode, reason: reason(resp.StatusCode, answer), wait: origin.RetryAfter(resp)}
	}

	isChat := sub.Channel != Webhook
	if isChat && undelivered.Match(answer) {
		return errors.New("the chat's response says that the message wasn't delivered, or is a web page; check the webhook's URL")
	}
	return nil
}

// newRequest returns the request that carries a message to a webhook. It is signed if the subscription has a key.
func (s *Service) newRequest(ctx context.Context, sub *Subscription, m Message) (*http.Request, error) {
	data, err := json.Marshal(body(sub.Channel, m, s.opts.BaseURL()+m.Path, s.link("unsubscribe", sub)))
	if err != nil {
		return nil, err
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodPost, sub.Address, bytes.NewReader(data))
	if err != nil {
		return nil, errors.New("the URL is invalid")
	}
	if sub.Channel == Discord { // without wait, Discord reports no error for a message that it doesn't save
		query := req.URL.Query()
		query.Set("wait", "true")
		req.URL.RawQuery = query.Encode()
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "tallygate")
	req.Header.Set("Webhook-Id", m.ID)

	keys := sub.cosigners
	if sub.SigningKey != "" {
		keys = append([]string{sub.SigningKey}, keys...)
	}
	if len(keys) > 0 {
		sent := strconv.FormatInt(s.opts.Now().Unix(), 10)
		signatures := make([]string, len(keys))
		for i, key := range keys {
			signatures[i], err = sign(key, m.ID, sent, data)
			if err != nil {
				return nil, err
			}
		}
		req.Header.Set("Webhook-Timestamp", sent)
		req.Header.Set("Webhook-Signature", strings.Join(signatures, " "))
	}
	return req, nil
}

// withoutURL returns the error of a request without the webhook's URL, whose path is a secret.
func withoutURL(err error, host string) error {
	if errors.Is(err, origin.ErrPrivateAddress) || errors.Is(err, origin.ErrUnresolved) {
		return errors.New("the webhook has a private address; an operator can allow it with --allow-private-origins")
	}
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		return fmt.Errorf("connect to %s: %w", host, withURL.Err)
	}
	return err
}

// undelivered matches responses that mean failure despite status 200: errors from Teams connectors and Slack's API, and HTML pages.
var undelivered = regexp.MustCompile(`(?i)^\s*(?:webhook message delivery failed|\{\s*"ok"\s*:\s*false|<!doctype html|<html)`)
