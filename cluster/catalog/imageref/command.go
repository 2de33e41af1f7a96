package imageref

import (
	"fmt"
	"path"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// tools contains programs with subcommands that pull images.
var tools = words("docker podman nerdctl finch buildah crane ctr crictl oras regctl skopeo")

// groups contains words that may be between a tool and its subcommand.
var groups = words("container image images i artifact")

// Flags of these tools, with and without a value. After an unknown flag, the next word could be its
// value or the image.
var (
	switches = words(`-d --detach -i --interactive -t --tty --rm --init --privileged --read-only -P --publish-all
		--no-healthcheck --oom-kill-disable --sig-proxy --disable-content-trust -q --quiet -D --debug --tls --tlsverify
		--replace --rmi --tls-verify --all --all-tags`)
	valued = words(`--add-host --annotation -a --attach --blkio-weight --cap-add --cap-drop --cgroup-parent --cgroupns --cidfile
		--config --context --cpu-period --cpu-quota -c --cpu-shares --cpus --cpuset-cpus --cpuset-mems --detach-keys --device
		--device-cgroup-rule --dns --dns-option --dns-search --domainname --entrypoint -e --env --env-file --expose --gpus
		--group-add --health-cmd --health-interval --health-retries --health-start-period --health-timeout -H --host -h --hostname
		--ip --ip6 --ipc --isolation -l --label --label-file --link --log-driver --log-level --log-opt --mac-address -m --memory
		--memory-reservation --memory-swap --mount --name -n --namespace --net --network --network-alias --oom-score-adj --pid
		--pids-limit --platform --pod -p --publish --pull --restart --runtime --secret --security-opt --shm-size --stop-signal
		--stop-timeout --storage-opt --sysctl --tmpfs --ulimit -u --user --userns --uts -v --volume --volume-driver
		--volumes-from -w --workdir`)
)

func words(list string) map[string]bool {
	return slicesx.Set(strings.Fields(list))
}

// Pulled returns the image reference in a command that pulls, runs or copies an image, or "" for
// other commands. The error names an unknown flag.
func Pulled(command []string) (string, error) {
	if len(command) == 0 || !tools[strings.ToLower(path.Base(command[0]))] {
		return "", nil
	}

	rest := command[1:]
	for {
		var err error
		rest, err = operands(rest)
		if err != nil || len(rest) == 0 {
			return "", err
		}
		if !groups[rest[0]] {
			break
		}
		rest = rest[1:]
	}

	subcommand, args := rest[0], rest[1:]
	switch subcommand {
	case "pull", "manifest", "digest", "inspect":
		if len(args) == 0 {
			return "", nil
		}
		return args[len(args)-1], nil // with any flags before it
	case "run", "create", "copy":
		args, err := operands(args)
		if err != nil || len(args) == 0 {
			return "", err
		}
		return args[0], nil
	}
	return "", nil
}

// operands returns the words of a command after its flags and their values.
func operands(rest []string) ([]string, error) {
	for len(rest) > 0 && strings.HasPrefix(rest[0], "-") {
		flag := rest[0]
		rest = rest[1:]
		if flag == "--" {
			break
		}

		name, hasValue := parseFlag(flag)
		canHaveValue := valued[name] || strings.HasPrefix(flag, "--") // --flag=value is clear even if the flag is unknown
		includesValue := hasValue && canHaveValue
		if switches[name] || includesValue {
			continue
		}

		if !valued[name] || len(rest) == 0 {
			return nil, fmt.Errorf("the flag %s is unknown or has no value; remove it", flag)
		}
		rest = rest[1:] // its value
	}
	return rest, nil
}

// parseFlag returns a flag's name, and whether the same word also contains a value. For combined short flags, as in -it, -dp 80:80
// and -p80:80, it returns the first flag that isn't listed in switches, or else the last flag.
func parseFlag(flag string) (name string, hasValue bool) {
	name, _, hasValue = strings.Cut(flag, "=")
	if strings.HasPrefix(flag, "--") {
		return name, hasValue
	}

	for i := 1; i < len(flag); i++ {
		name = "-" + flag[i:i+1]
		hasValue = i+1 < len(flag)
		if !switches[name] {
			break
		}
	}
	return name, hasValue
}
