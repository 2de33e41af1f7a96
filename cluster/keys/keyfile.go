package keys

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/durable"
	"github.com/tallygate/tallygate/cluster/lib/text"
)

const (
	keyFileName   = "tallygate-cluster-key"
	keyFileFormat = 1

	// maxKeyFileBytes limits how much of a file is read. It is below catalog.MaxCertificateBytes,
	// so that an encrypted key fits into the catalog.
	maxKeyFileBytes = 6 << 10
)

const keyFileComment = `# The key of a Tallygate cluster. Every node needs this file; nobody else may have it.
#
# Whoever holds it can let machines join the cluster and read what its nodes tell
# each other. Keep it with mode 0600 and bring it to a new machine by a safe way:
#
#   tallygate run --join SEED --cluster-key-file THIS-FILE
#
# "tallygate key rotate" replaces it in a running cluster.
# Lines: the cluster's id; each generation with its secret (base64) and the SHA-256
# of the public key of the cluster's authority; the generation in use; a checksum.

`

// encode returns the text of the key file, which is the same for the same key.
func (k *Key) encode() []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "%s %d\n", keyFileName, keyFileFormat)
	fmt.Fprintf(&b, "cluster %s\n", k.ClusterID)
	for _, g := range k.Generations {
		fmt.Fprintf(&b, "generation %d secret %s authority sha256:%s\n",
			g.Number, base64.StdEncoding.EncodeToString(g.Secret[:]), hex.EncodeToString(g.Pin[:]))
	}
	fmt.Fprintf(&b, "use %d\n", k.Generation())
	fmt.Fprintf(&b, "check %s\n", checkSum(b.Bytes()))
	return append([]byte(keyFileComment), b.Bytes()...)
}

// checkSum distinguishes a copying error from a key of another cluster. It reveals nothing
// about the secret, which has 256 random bits.
func checkSum(lines []byte) string {
	sum := sha256.Sum256(lines)
	return hex.EncodeToString(sum[:8])
}

// ParseKey reads the text of a cluster key file. Errors: [ErrKeyFormat] for a file of a newer version, and [ErrKeyFile] for other
// invalid ones. The error message names the line, but contains no secrets.
func ParseKey(b []byte) (*Key, error) {
	decoded, err := text.Decode(b, "")
	switch {
	case len(b) > maxKeyFileBytes:
		return nil, fmt.Errorf("%w: it is larger than %d bytes", ErrKeyFile, maxKeyFileBytes)
	case len(bytes.TrimSpace(b)) == 0:
		return nil, fmt.Errorf("%w: it is empty; copy the file again from a node of the cluster", ErrKeyFile)
	case err != nil:
		return nil, fmt.Errorf("%w: it is not text in UTF-8; %s, or copy it again from a node of the cluster", ErrKeyFile, text.SaveAsUTF8)
	}
	p := new(keyParser)
	number := 0
	for line := range strings.Lines(string(decoded)) {
		number++
		words := strings.Fields(line)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		if err := p.line(words); err != nil {
			if errors.Is(err, ErrKeyFormat) {
				return nil, err
			}
			return nil, fmt.Errorf("%w: line %d: %w", ErrKeyFile, number, err)
		}
	}
	if err := p.finish(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrKeyFile, err)
	}
	return &p.key, nil
}

// keyParser parses a key file line by line.
type keyParser struct {
	key   Key
	lines bytes.Buffer // lines covered by the checksum, with single spaces between words
	begun bool
	check string
}

func (p *keyParser) line(words []string) error {
	switch {
	case p.check != "":
		return errors.New("unexpected text after the checksum; the file must contain one key")
	case !p.begun:
		return p.begin(words)
	}
	if words[0] == "check" {
		if len(words) != 2 {
			return errors.New("must have the form: check CHECKSUM")
		}
		p.check = words[1]
		return nil
	}
	p.lines.WriteString(strings.Join(words, " ") + "\n")
	switch words[0] {
	case "cluster":
		if len(words) != 2 || p.key.ClusterID != "" {
			return errors.New("must appear once, in the form: cluster ID")
		}
		p.key.ClusterID = words[1]
		return nil
	case "generation":
		return p.generation(words)
	case "use":
		if len(words) != 2 || p.key.Use != 0 {
			return errors.New("must appear once, in the form: use GENERATION")
		}
		n, err := generationNumber(words[1])
		p.key.Use = n
		return err
	}
	return errors.New("starts with an unknown word")
}

func (p *keyParser) begin(words []string) error {
	if words[0] != keyFileName || len(words) != 2 {
		return fmt.Errorf("the file must start with %q; use the file cluster.key from a node's data directory", keyFileName+" 1")
	}
	format, err := strconv.Atoi(words[1])
	switch {
	case err != nil || format < 1:
		return errors.New("the format is not a number")
	case format > keyFileFormat:
		return fmt.Errorf("%w: format %d, but this version reads up to %d; upgrade this node", ErrKeyFormat, format, keyFileFormat)
	}
	p.begun = true
	p.lines.WriteString(strings.Join(words, " ") + "\n")
	return nil
}

func (p *keyParser) generation(words []string) error {
	if len(words) != 6 || words[2] != "secret" || words[4] != "authority" {
		return errors.New("must have the form: generation NUMBER secret BASE64 authority sha256:HEX")
	}
	if len(p.key.Generations) == MaxGenerations {
		return fmt.Errorf("the limit is %d generations", MaxGenerations)
	}
	number, err := generationNumber(words[1])
	if err != nil {
		return err
	}
	g := Generation{Number: number}
	// Errors of the decoders quote their input, which is a secret.
	secret, err := base64.StdEncoding.Strict().DecodeString(words[3])
	if err != nil || len(secret) != len(g.Secret) {
		return fmt.Errorf("the secret must be %d bytes in base64; copy the file again", len(g.Secret))
	}
	digits, ok := strings.CutPrefix(words[5], "sha256:")
	pin, err := hex.DecodeString(digits)
	if !ok || err != nil || len(pin) != len(g.Pin) || strings.ToLower(digits) != digits {
		return fmt.Errorf("the authority must be sha256: and %d lower-case hex digits; copy the file again", 2*len(g.Pin))
	}
	copy(g.Secret[:], secret)
	copy(g.Pin[:], pin)
	p.key.Generations = append(p.key.Generations, g)
	return nil
}

// generationNumber reads a number as encode writes it.
func generationNumber(s string) (int, error) {
	n, err := strconv.Atoi(s)
	if err != nil || n < 1 || n > maxGenerationNumber || strconv.Itoa(n) != s {
		return 0, errors.New("a generation must be a number of at least 1")
	}
	return n, nil
}

func (p *keyParser) finish() error {
	switch {
	case !p.begun:
		return errors.New("it contains only comments; copy the file again from a node of the cluster")
	case p.key.ClusterID == "":
		return errors.New(`the line "cluster ID" is missing`)
	case p.key.Use == 0:
		return errors.New(`the line "use GENERATION" is missing`)
	case p.check == "":
		return errors.New("it is incomplete; copy the file again from a node of the cluster")
	case p.check != checkSum(p.lines.Bytes()):
		return errors.New("its checksum is wrong, so it was modified; copy the file again from a node of the cluster")
	}
	return p.key.check()
}

// ReadKey reads a cluster key file. Errors: [ErrFileMode], any error of [ParseKey], and errors of the file
// system, such as fs.ErrNotExist.
func ReadKey(path string) (*Key, error) {
	b, err := readSecretFile(path, maxKeyFileBytes)
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("read the cluster key: %w; copy the file cluster.key from a node of the cluster to this path", err)
	}
	if err != nil {
		return nil, fmt.Errorf("read the cluster key: %w", err)
	}
	k, err := ParseKey(b)
	if err != nil {
		return nil, fmt.Errorf("read the cluster key %s: %w", path, err)
	}
	return k, nil
}

// Write atomically writes the cluster key file, with mode 0600.
func (k *Key) Write(path string) error {
	if err := k.check(); err != nil {
		return fmt.Errorf("write the cluster key: %w", err)
	}
	if err := durable.WriteFile(path, k.encode()); err != nil {
		return fmt.Errorf("write the cluster key: %w", err)
	}
	return nil
}

// String returns the cluster's ID without the secrets.
func (k Key) String() string {
	return fmt.Sprintf("cluster key of %s, generation %d", k.ClusterID, k.Generation())
}

// LogValue omits the secrets.
func (k Key) LogValue() slog.Value { return slog.StringValue(k.String()) }

// String returns the generation's number without its secret.
func (g Generation) String() string { return fmt.Sprintf("generation %d", g.Number) }

// LogValue omits the secret.
func (g Generation) LogValue() slog.Value { return slog.StringValue(g.String()) }

const tooOpen = 0o027

// Private reports whether a mode is restrictive enough for a file that contains a key.
func Private(mode os.FileMode) bool { return mode&tooOpen == 0 }

// readSecretFile reads a file with a key. It rejects files that other users can read or the group
// can write. The group may read, because containers mount secrets that way.
func readSecretFile(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	switch {
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s is not a file", path)
	case !Private(info.Mode()):
		return nil, fmt.Errorf("%w: %s has mode %04o; run `chmod 600 %s` as its owner, or set the mode where it is mounted, "+
			"such as defaultMode: 0440 for a Kubernetes secret, or file_mode=0600 for an SMB share", ErrFileMode, path, info.Mode().Perm(), path)
	}
	b, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err != nil {
		return nil, err
	}
	if int64(len(b)) > limit {
		return nil, fmt.Errorf("%w: %s is larger than %d bytes", ErrDamaged, path, limit)
	}
	return b, nil
}
