// Command validate checks the rendered Helm chart for fields that the Kubernetes API doesn't have.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/yaml"
	strict "sigs.k8s.io/yaml"
)

func main() {
	documents := yaml.NewDocumentDecoder(os.Stdin)
	buffer := make([]byte, 1<<20)
	for {
		n, err := documents.Read(buffer)
		if errors.Is(err, io.EOF) {
			return
		}
		if err == nil {
			err = check(buffer[:n])
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, "validate:", err)
			os.Exit(1)
		}
	}
}

func check(document []byte) error {
	var kind meta.TypeMeta
	if err := strict.Unmarshal(document, &kind); err != nil {
		return err
	}
	var object any
	switch kind.Kind {
	case "", "ServiceMonitor": // a document with only comments, or the Prometheus operator's custom resource
		return nil
	case "StatefulSet":
		object = &apps.StatefulSet{}
	case "Service":
		object = &core.Service{}
	case "PodDisruptionBudget":
		object = &policy.PodDisruptionBudget{}
	default:
		return fmt.Errorf("unexpected kind %s", kind.Kind)
	}
	if err := strict.UnmarshalStrict(document, object); err != nil {
		return fmt.Errorf("%s: %w", kind.Kind, err)
	}
	return nil
}
