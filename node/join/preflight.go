//go:build unix

package join

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/mod/semver"

	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/shell"
	"github.com/tallygate/tallygate/node/version"
)

const dialTimeout = 5 * time.Second

// prepare reads the server's configuration, applies the plan to it in memory, and checks that the server can join.
// It changes nothing.
func (in *installer) prepare(ctx context.Context) (err error) {
	if os.Geteuid() != 0 {
		return errors.New("the script must run as root; run it with `sudo sh`")
	}
	if semver.IsValid(version.Version) && semver.Compare(version.Version, in.plan.Version) < 0 {
		return fmt.Errorf("this server has Tallygate %s, which is older than the cluster's; install %s", version.Version, in.plan.Version)
	}

	in.service, err = findService()
	if err != nil {
		return err
	}
	in.before, err = os.ReadFile(configPath)
	if err != nil {
		return err
	}
	in.config, err = parseConfig(in.before)
	if err != nil {
		return fmt.Errorf("%s: %w", configPath, err)
	}

	in.dataDir = cmp.Or(in.setting("data-dir"), "data")
	if !filepath.IsAbs(in.dataDir) {
		in.dataDir = filepath.Join(stateDir, in.dataDir)
	}
	if err := in.checkData(); err != nil {
		return err
	}

	// The cluster's settings may have changed since the script was printed. A health check reports differences between members.
	if keys.WasMember(in.dataDir) {
		fmt.Fprintln(in.out, "This node was admitted before, so the script doesn't copy the settings that must match again.")
		in.plan.Settings, in.plan.Files, in.plan.Defaults = nil, nil, nil
	}

	in.config.apply(in.plan)
	in.after, err = in.config.encode()
	if err != nil {
		return err
	}
	return errors.Join(in.checkVariables(), in.checkSettings(ctx), in.checkPorts(ctx))
}

// setting returns the value that the service gets for a setting, or "".
func (in *installer) setting(name string) string {
	return cmp.Or(in.service.variable(name), in.config.get(name))
}

// checkData returns an error unless the data directory is unused, or already belongs to the node that the plan describes.
func (in *installer) checkData() error {
	key, err := keys.ParseKey([]byte(in.plan.Key))
	if err != nil {
		return fmt.Errorf("the script's key is damaged; print the script again: %w", err)
	}

	has := func(name string) bool {
		_, err := os.Stat(filepath.Join(in.dataDir, name))
		return err == nil
	}
	if !has("cluster.key") && !has("analytics") && !keys.WasMember(in.dataDir) {
		return nil
	}

	// A node that hasn't been admitted yet may have only the key of an earlier run of the script.
	file := keyPath
	if has("cluster.key") {
		file = filepath.Join(in.dataDir, "cluster.key")
	}
	own, err := keys.ReadKey(file)
	if err != nil && has("cluster.key") {
		return err
	}
	if err != nil || own.ClusterID != key.ClusterID {
		return fmt.Errorf("%s has the data of another cluster: a node that starts without `join` creates its own\n"+
			"if this is the right server, and nobody uses that cluster, %s", in.dataDir, setAside(in.dataDir))
	}

	host, _ := os.Hostname() // the node's default, too
	name := cmp.Or(in.setting("name"), host)
	if keys.WasMember(in.dataDir) && name != in.plan.Name {
		return fmt.Errorf("this server is already the member %s; run the script on the new server, %s\n%s", name, in.plan.Address, in.afterRemoval())
	}
	return nil
}

// afterRemoval returns the remedy for a server that still holds the data of a removed member.
func (in *installer) afterRemoval() string {
	return "only if this node was removed from the cluster, " + setAside(in.dataDir)
}

// setAside returns instructions to empty a data directory, which may be a mount point, and keep its files.
func setAside(dir string) string {
	move := fmt.Sprintf(`mv %[1]s/* "$(mktemp -d %[1]s/.before-join-XXXX)"`, shell.Quote(dir))
	return "set its data aside, and run the script again:\n  sudo systemctl stop tallygate\n  sudo sh -c " + shell.Quote(move)
}

// checkVariables returns an error for each variable of the service that would override the plan.
func (in *installer) checkVariables() error {
	identity := []string{"name", "region", "advertise", "join", "cluster-key-file"}
	if in.plan.NoAnalytics {
		identity = append(identity, "analytics")
	}

	var errs []error
	for _, name := range slices.Concat(identity, slices.Sorted(maps.Keys(in.plan.Settings)), in.plan.Defaults) {
		if in.setting(name) != in.config.get(name) {
			errs = append(errs, fmt.Errorf("a variable in %s overrides %s; remove it", variablesPath, name))
		}
	}
	return errors.Join(errs...)
}

// checkSettings returns an error if the service couldn't start with the new settings and the files that they name.
func (in *installer) checkSettings(ctx context.Context) error {
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(in.plan.Files)) {
		path := in.setting(name)
		_, err := os.Stat(path)
		switch {
		case isHidden(ctx, path):
			errs = append(errs, fmt.Errorf("systemd hides %s from the service; put the file into /etc/tallygate, and set %s in %s to its path", path, name, configPath))
		case err != nil:
			errs = append(errs, fmt.Errorf("%s (%s) is missing; copy it from a member, and let the user tallygate read it", path, name))
		}
	}
	if len(errs) > 0 {
		return errors.Join(errs...)
	}

	if err := in.service.runAsUser(ctx, in.after, "join", "--check"); err != nil {
		return fmt.Errorf("the service couldn't start with %s and the cluster's settings:\n%w", configPath, err)
	}
	return nil
}

// checkPorts returns an error if a new node can't connect to the one that made the plan.
func (in *installer) checkPorts(ctx context.Context) error {
	if keys.WasMember(in.dataDir) {
		return nil // a member doesn't depend on that node, because it knows the other members too
	}

	var errs []error
	dialer := net.Dialer{Timeout: dialTimeout}
	for _, at := range in.plan.Ports {
		conn, err := dialer.DialContext(ctx, "tcp", at)
		if err != nil {
			errs = append(errs, fmt.Errorf("can't reach the node that printed the script: %w", err))
			continue
		}
		conn.Close()
	}
	if len(errs) > 0 {
		errs = append(errs, errors.New("check that it runs, and open its ports to this server. If it is behind NAT, set `advertise` there to its public address, restart it, and print a new script"))
	}
	return errors.Join(errs...)
}
