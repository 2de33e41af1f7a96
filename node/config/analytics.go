package config

import (
	"cmp"
	"crypto/tls"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/enrich/geo"
	"github.com/tallygate/tallygate/analytics/retention"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/memory"
	"github.com/tallygate/tallygate/cluster/lib/text"
)

// Export configures the daily export of events.
type Export struct {
	To          string // directory or URL of a bucket; empty: no export
	Credentials string // path of a file
	Format      string // parquet, csv, ndjson
	Days        int
	Delay       time.Duration
}

// export checks the flags of the daily export.
func (v *validator) export(c *Config) Export {
	e := Export{To: c.ExportTo, Credentials: c.ExportCredentials, Format: c.ExportFormat, Days: c.ExportDays}
	if e.To == "" {
		if e.Credentials != "" {
			v.wrong("export-credentials", e.Credentials, "requires --export-to")
		}
		return e
	}
	if !filepath.IsAbs(e.To) && !isBucketURL(e.To) {
		v.wrong("export-to", e.To, "must be an absolute path or the URL of a bucket, such as /srv/exports, s3://bucket/prefix or https://s3.example.com/bucket/prefix?region=eu-west-1")
	}
	v.readable("export-credentials", e.Credentials)
	switch e.Format {
	case "":
		e.Format = "parquet"
	case "parquet", "csv", "ndjson":
	default:
		v.wrong("export-format", e.Format, "must be parquet, csv or ndjson")
	}
	e.Days = cmp.Or(e.Days, 7)
	if e.Days < 1 || e.Days > 400 {
		v.wrong("export-days", strconv.Itoa(e.Days), "must be a number of days from 1 to 400")
	}
	if c.ExportDelay == "" {
		e.Delay = 2 * time.Hour
		return e
	}
	delay, err := time.ParseDuration(c.ExportDelay)
	if err != nil || delay < 0 || delay > 7*24*time.Hour {
		v.wrong("export-delay", c.ExportDelay, "must be a duration of at most one week, such as 2h")
	}
	e.Delay = delay
	return e
}

const wantsRetention = "must be a number of days, such as 400d, or 0 to keep events forever"

// retention checks how long the node and its archive keep events.
func (v *validator) retention(c *Config) (s retention.Settings) {
	if c.Retention != "" {
		s.Node = new(v.days("retention", c.Retention, wantsRetention))
	}
	s.Archive = v.archiveRetention(c, *cmp.Or(s.Node, new(retention.Default)))
	s.Delay = v.days("retention-delay", cmp.Or(c.RetentionDelay, "7d"), "must be a number of days, such as 7d, or 0 to apply a shorter retention at once")
	return s
}

// days parses a number of days, such as 400d or 400. The parameter "wants" is the error message for an invalid value.
func (v *validator) days(field, value, wants string) time.Duration {
	n, err := strconv.ParseInt(strings.TrimSuffix(value, "d"), 10, 32)
	if err != nil || n < 0 || n > 36_500 {
		v.wrong(field, value, wants)
		return 0
	}
	return time.Duration(n) * 24 * time.Hour
}

// archiveRetention returns the value of --archive-retention, or nil if it isn't set. node is the node's retention.
func (v *validator) archiveRetention(c *Config, node time.Duration) *time.Duration {
	const field = "archive-retention"
	if c.ArchiveRetention == "" {
		return nil
	}
	if c.ArchiveURL == "" {
		v.unused("requires --archive-url", map[string]string{field: c.ArchiveRetention})
		return nil
	}

	kept := v.days(field, c.ArchiveRetention, wantsRetention)
	if retention.IsLonger(node, kept) {
		v.wrong(field, c.ArchiveRetention, "is shorter than --retention, but the archive is the backup of all that the node has; lower --retention too")
	}
	return &kept
}

// archive checks the flags of the continuous backup, and returns its passphrase.
func (v *validator) archive(c *Config) (passphrase string) {
	const address, credentials, passphraseFile = "archive-url", "archive-credentials", "archive-passphrase-file"
	if c.ArchiveURL == "" {
		v.unused("requires --"+address, map[string]string{credentials: c.ArchiveCredentials, passphraseFile: c.ArchivePassphraseFile})
		return ""
	}

	isDirectory := filepath.IsAbs(c.ArchiveURL)
	switch {
	case !isDirectory && !isBucketURL(c.ArchiveURL):
		v.wrong(address, c.ArchiveURL, "must be an absolute path or the URL of a bucket, such as /mnt/backup/tallygate, s3://bucket/prefix or https://s3.example.com/bucket/prefix?region=eu-west-1")
	case isDirectory && isWithin(c.ArchiveURL, c.DataDir):
		v.wrong(address, c.ArchiveURL, "is in --data-dir, and would be lost with it; choose a directory on another disk")
	case isDirectory && filepath.Clean(c.ArchiveURL) == filepath.Clean(c.ExportTo):
		v.wrong(address, c.ArchiveURL, "is also --export-to, so each event would be there twice; choose another directory")
	}
	if !c.Analytics {
		v.warn(address, c.ArchiveURL, "has no effect with --no-analytics; set it on an analytics node")
	}
	v.readable(credentials, c.ArchiveCredentials)
	if c.ArchivePassphraseFile == "" {
		return ""
	}

	data, err := os.ReadFile(c.ArchivePassphraseFile)
	if err != nil {
		v.wrong(passphraseFile, c.ArchivePassphraseFile, unreadable(err))
		return ""
	}
	passphrase = Passphrase(data)
	if StartsWithZeroByte(passphrase) {
		v.wrong(passphraseFile, c.ArchivePassphraseFile, text.ZeroBytes)
	} else if err := keys.CheckPassphrase(passphrase); err != nil {
		v.wrong(passphraseFile, c.ArchivePassphraseFile, "the "+err.Error())
	} else if Quoted(passphrase) {
		v.warn(passphraseFile, c.ArchivePassphraseFile, "the passphrase "+inQuotes+removeQuotes)
	}
	return passphrase
}

// Passphrase returns the passphrase in a file: its first line.
func Passphrase(data []byte) string {
	line, _, _ := strings.Cut(text.Secret(data), "\n")
	return strings.TrimSuffix(line, "\r")
}

// StartsWithZeroByte reports whether one of the first two bytes of a passphrase is zero. 0.9.0 decoded such a file as UTF-16 or
// UTF-32. It must not encrypt anything, or a series of backups would change its passphrase unnoticed.
func StartsWithZeroByte(passphrase string) bool {
	return strings.Contains(passphrase[:min(len(passphrase), 2)], "\x00")
}

// isWithin reports whether an absolute path is dir itself or lies below dir.
func isWithin(path, dir string) bool {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return false
	}
	below, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(below)
}

// AnalyticsMemory returns the bytes of a value of --analytics-memory, as `tallygate run` does.
func AnalyticsMemory(value string) (int64, error) {
	v := &validator{}
	bytes := v.analyticsMemory(value)
	return bytes, errors.Join(v.errs...)
}

func (v *validator) analyticsMemory(value string) int64 {
	if value == "auto" {
		return memory.OfMachine().Analytics
	}
	return v.size("analytics-memory", value, memory.LeastAnalytics)
}

// Geo configures the databases that map IP addresses to countries and networks. Their
// files may not exist yet.
type Geo struct{ Country, ASN geo.Origin }

// NewGeo checks the paths and URLs of the databases, as `tallygate run` does.
func NewGeo(dataDir, country, countryURL, asn, asnURL string) (Geo, error) {
	v := &validator{}
	g := v.geo(dataDir, country, countryURL, asn, asnURL)
	return g, errors.Join(v.errs...)
}

func (v *validator) geo(dataDir, country, countryURL, asn, asnURL string) Geo {
	return Geo{
		Country: v.database("geo-country", country, filepath.Join(dataDir, "geo", "country.mmdb"), countryURL),
		ASN:     v.database("geo-asn", asn, filepath.Join(dataDir, "geo", "asn.mmdb"), asnURL),
	}
}

// database checks the path and the URL of one database. Its content is checked when it
// is opened.
func (v *validator) database(field, path, usual, from string) geo.Origin {
	optional := path == "" || from != ""
	path = cmp.Or(path, usual)
	info, err := os.Stat(path)
	switch {
	case optional && errors.Is(err, os.ErrNotExist):
	case err != nil:
		v.wrong(field, path, unreadable(err))
	case info.IsDir():
		v.wrong(field, path, "is a directory; use the path of a file, such as GeoLite2-Country.mmdb")
	}
	if from != "" && webURL(from) == nil {
		v.wrong(field+"-url", "", "must be an http or https URL, such as https://example.org/database.mmdb.gz") // the value may contain a key
	}
	return geo.Origin{URL: from, File: path}
}

// nats checks the flags for external JetStream servers.
func (v *validator) nats(c *Config) NATS {
	s := NATS{URL: c.NATSURL, Credentials: c.NATSCreds, Certificate: c.NATSCert, Key: c.NATSKey, Replicas: c.NATSReplicas}
	for server := range strings.SplitSeq(s.URL, ",") {
		if !serverURL(server) {
			// Check the URL here, because the NATS client's errors would quote it, including a password or token.
			v.wrong("nats-url", "", "must be URLs such as nats://nats.example.org:4222, separated by commas; "+encodePassword)
			break
		}
	}
	if s.URL == "" && s.Credentials != "" {
		v.wrong("nats-creds", s.Credentials, "requires --nats-url")
	} else {
		v.readable("nats-creds", s.Credentials)
	}
	switch {
	case s.Certificate == "" && s.Key == "":
	case s.Certificate == "":
		v.wrong("nats-cert", "", "is required by --nats-key; set it to the PEM file of the client certificate")
	case s.Key == "":
		v.wrong("nats-key", "", "is required by --nats-cert; set it to the PEM file of the certificate's private key")
	case s.URL == "":
		v.wrong("nats-cert", s.Certificate, "requires --nats-url")
	case open(s.Certificate) != nil || open(s.Key) != nil:
		v.readable("nats-cert", s.Certificate)
		v.readable("nats-key", s.Key)
	default:
		if _, err := tls.LoadX509KeyPair(s.Certificate, s.Key); err != nil {
			v.wrong("nats-cert", s.Certificate, "must be a PEM certificate whose unencrypted key is in --nats-key: "+err.Error())
		}
	}
	if s.Replicas < 0 || s.Replicas > 5 {
		v.wrong("nats-replicas", strconv.Itoa(s.Replicas), "must be 1, 3 or 5")
	}
	return s
}
