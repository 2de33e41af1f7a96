package engines

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

const accessKey, secretKey = "key", "secret-secret"

// s3Server is a real one, with the bucket "events".
type s3Server struct {
	endpoint string
	bucket   string // its directory
}

func startS3(t *testing.T) s3Server {
	root, address := t.TempDir(), harness.FreeAddress(t)
	s := s3Server{endpoint: "http://" + address, bucket: filepath.Join(root, "events")}
	require.NoError(t, os.Mkdir(s.bucket, 0o700))

	// The sidecar keeps attributes where the file system can't.
	harness.StartProcess(t, "S3", exec.Command(tool(t, "versitygw"), "--quiet", "--port", address, "--access", accessKey, "--secret", secretKey, "posix", "--sidecar", t.TempDir(), root))
	harness.WaitFor(t, "the S3 server", func() error {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	return s
}

func (s s3Server) env() []string {
	if s.endpoint == "" {
		return nil
	}
	return []string{"AWS_ENDPOINT_URL=" + s.endpoint, "AWS_REGION=us-east-1", "AWS_ACCESS_KEY_ID=" + accessKey, "AWS_SECRET_ACCESS_KEY=" + secretKey}
}

func (s s3Server) trinoProperties() []string {
	return []string{
		"hive.s3.endpoint=" + s.endpoint, "hive.s3.region=us-east-1", "hive.s3.path-style-access=true",
		"hive.s3.aws-access-key=" + accessKey, "hive.s3.aws-secret-key=" + secretKey,
	}
}

// tool returns the file that a link in .tools leads to.
func tool(t *testing.T, name string) string {
	path, err := harness.LookPath(name)
	require.NoError(t, err)
	path, err = filepath.EvalSymlinks(path)
	require.NoError(t, err)
	return path
}

// trino is the address of a coordinator, which leaves the reading of files to a worker.
type trino string

// startTrino starts a cluster, with further properties of its catalog.
func startTrino(t *testing.T, properties ...string) trino {
	prefix := filepath.Dir(filepath.Dir(tool(t, "trino-server"))) // of conda-forge's packages
	home, coordinator := filepath.Join(prefix, "opt", "trino-server"), harness.FreeAddress(t)

	for name, address := range map[string]string{"coordinator": coordinator, "worker": harness.FreeAddress(t)} {
		dir := t.TempDir()
		require.NoError(t, os.MkdirAll(filepath.Join(dir, "etc", "catalog"), 0o700))
		require.NoError(t, os.Mkdir(filepath.Join(dir, "plugin"), 0o700))
		require.NoError(t, os.Symlink(filepath.Join(home, "plugin", "delta-lake"), filepath.Join(dir, "plugin", "delta-lake")))

		_, port, _ := net.SplitHostPort(address)
		config := []string{"coordinator=false", "http-server.http.port=" + port, "discovery.uri=http://" + coordinator}
		if name == "coordinator" {
			config[0] = "coordinator=true\nnode-scheduler.include-coordinator=false"
		}
		writeLines(t, filepath.Join(dir, "etc", "config.properties"), config...)

		// As in the guide "Analyze elsewhere".
		writeLines(t, filepath.Join(dir, "etc", "catalog", "delta.properties"),
			"connector.name=delta_lake", "delta.register-table-procedure.enabled=true",
			"hive.metastore=file", "hive.metastore.catalog.dir=file://"+filepath.Join(dir, "metastore"),
			strings.Join(properties, "\n"))

		cmd := exec.Command(filepath.Join(prefix, "bin", "java"), "-Xmx2G", "-XX:+UseG1GC", "-XX:TieredStopAtLevel=1", "-Djdk.attach.allowAttachSelf=true",
			"-cp", filepath.Join(home, "lib", "*"), "-Dconfig=etc/config.properties",
			"-Dnode.environment=test", "-Dnode.id="+name, "-Dnode.internal-address=127.0.0.1", "io.trino.server.TrinoServer")
		cmd.Dir = dir
		harness.StartProcess(t, name, cmd)
	}

	c := trino(coordinator)
	harness.WaitUpTo(t, waitTimeout, "both nodes of Trino", func() error {
		nodes, err := c.query("SELECT node_id FROM system.runtime.nodes WHERE state = 'active'")
		if err == nil && len(nodes) != 2 {
			return fmt.Errorf("there are %v", nodes)
		}
		return err
	})
	return c
}

// query runs a statement in the schema of the views, and returns each row as its values with spaces between them.
func (c trino) query(statement string) (rows []string, err error) {
	req, err := http.NewRequest(http.MethodPost, "http://"+string(c)+"/v1/statement", strings.NewReader(statement))
	for err == nil {
		req.Header = http.Header{"X-Trino-User": {"test"}, "X-Trino-Catalog": {"delta"}, "X-Trino-Schema": {"tallygate"}, "X-Trino-Time-Zone": {"Asia/Tokyo"}}

		var page struct {
			NextURI string
			Data    [][]any
			Error   *struct{ Message string }
		}
		if err := fetchJSON(req, &page); err != nil {
			return nil, err
		}
		if page.Error != nil {
			return nil, fmt.Errorf("%.80s: %s", statement, page.Error.Message)
		}

		for _, row := range page.Data {
			rows = append(rows, strings.TrimSpace(fmt.Sprintln(row...)))
		}
		if page.NextURI == "" {
			return rows, nil
		}
		req, err = http.NewRequest(http.MethodGet, page.NextURI, nil)
	}
	return nil, err
}

func fetchJSON(req *http.Request, into any) error {
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", req.URL, resp.Status)
	}
	decoder := json.NewDecoder(resp.Body)
	decoder.UseNumber()
	return decoder.Decode(into)
}

func writeLines(t *testing.T, file string, lines ...string) {
	t.Helper()
	require.NoError(t, os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o600))
}
