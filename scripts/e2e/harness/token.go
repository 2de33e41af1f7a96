package harness

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"math/big"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Users of a [TokenServer] and their passwords. Public repositories can be pulled without a user.
const (
	Pusher         = "pusher"
	PusherPassword = "push-me"
	Puller         = "puller"
	PullerPassword = "pull-me"
)

// TokenServer issues tokens for docker-registry (token authentication of the distribution
// specification): JWTs signed with ES256, with the certificate in x5c.
type TokenServer struct {
	Bundle string // path of its certificate (PEM), for the registry
	// Private reports whether pulls of a repository need a user; nil: none do.
	Private func(repository string) bool

	requests, logins atomic.Int64

	key *ecdsa.PrivateKey
	der []byte
}

// NewTokenServer returns a token server. The caller serves it and configures its URL in the
// registry.
func NewTokenServer(t *testing.T) *TokenServer {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "e2e"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	require.NoError(t, err)
	s := &TokenServer{Bundle: filepath.Join(t.TempDir(), "issuer.pem"), key: key, der: der}
	writePEM(t, s.Bundle, "CERTIFICATE", der)
	return s
}

// Requests returns the number of token requests.
func (s *TokenServer) Requests() int { return int(s.requests.Load()) }

// Logins returns the number of requests with credentials, valid or not.
func (s *TokenServer) Logins() int { return int(s.logins.Load()) }

func (s *TokenServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.requests.Add(1)
	user, password, given := r.BasicAuth()
	if given {
		s.logins.Add(1)
	}
	if known := map[string]string{Pusher: PusherPassword, Puller: PullerPassword}[user]; given && (known == "" || known != password) {
		http.Error(w, "wrong credentials", http.StatusUnauthorized)
		return
	}
	granted := []access{}
	for _, scope := range r.URL.Query()["scope"] {
		for scope := range strings.FieldsSeq(scope) {
			parts := strings.SplitN(scope, ":", 3)
			if len(parts) != 3 {
				continue
			}
			actions := slices.DeleteFunc(strings.Split(parts[2], ","), func(action string) bool {
				switch {
				case user == Pusher:
					return false
				case action != "pull":
					return true
				}
				return !given && s.Private != nil && s.Private(parts[1])
			})
			granted = append(granted, access{parts[0], parts[1], actions})
		}
	}
	w.Header().Set("Content-Type", "application/json")
	answer := map[string]any{"token": s.token(user, granted), "expires_in": int(tokenLifetime.Seconds())}
	json.NewEncoder(w).Encode(answer) //nolint:errcheck // the client is gone
}

const tokenLifetime = 5 * time.Minute

// access is one permission in a token.
type access struct {
	Type    string   `json:"type"`
	Name    string   `json:"name"`
	Actions []string `json:"actions"`
}

// Issue returns a token without an HTTP request.
func (s *TokenServer) Issue(user, repository string, actions ...string) string {
	return s.token(user, []access{{"repository", repository, actions}})
}

func (s *TokenServer) token(user string, granted []access) string {
	now := time.Now()
	return s.sign(
		map[string]any{"typ": "JWT", "alg": "ES256", "x5c": []string{base64.StdEncoding.EncodeToString(s.der)}},
		map[string]any{
			"iss": "e2e", "aud": "e2e", "sub": user, "exp": now.Add(tokenLifetime).Unix(),
			"nbf": now.Add(-time.Minute).Unix(), "iat": now.Unix(), "jti": rand.Text(), "access": granted,
		})
}

func (s *TokenServer) sign(header, claims any) string {
	encode := func(v any) string {
		b, err := json.Marshal(v)
		if err != nil {
			panic(err)
		}
		return base64.RawURLEncoding.EncodeToString(b)
	}
	signed := encode(header) + "." + encode(claims)
	sum := sha256.Sum256([]byte(signed))
	a, b, err := ecdsa.Sign(rand.Reader, s.key, sum[:])
	if err != nil {
		panic(err)
	}
	signature := make([]byte, 64)
	a.FillBytes(signature[:32])
	b.FillBytes(signature[32:])
	return signed + "." + base64.RawURLEncoding.EncodeToString(signature)
}
