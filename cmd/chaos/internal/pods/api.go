package pods

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/internal/kube"
	"github.com/holdfast-dev/holdfast/cmd/internal/loadclient"
)

// Paths of kinds of objects, but for their namespace.
const (
	podKind   = "/api/v1/namespaces/%s/pods"
	claimKind = "/api/v1/namespaces/%s/persistentvolumeclaims"
	mapKind   = "/api/v1/namespaces/%s/configmaps"
	setKind   = "/apis/apps/v1/namespaces/%s/statefulsets"
	netKind   = "/apis/" + meshGroup + "/" + meshVersion + "/namespaces/%s/networkchaos"
)

// containerName is that of the node in its pod.
const containerName = "holdfast"

// pod is what matters here of a Pod.
type pod struct {
	Metadata metadata `json:"metadata"`
	Spec     struct {
		Grace      int `json:"terminationGracePeriodSeconds"`
		Containers []struct {
			Name            string         `json:"name"`
			SecurityContext map[string]any `json:"securityContext"`
		} `json:"containers"`
	} `json:"spec"`
	Status struct {
		Containers []containerStatus `json:"containerStatuses"`
		Ephemeral  []containerStatus `json:"ephemeralContainerStatuses"`
	} `json:"status"`
}

type metadata struct {
	Name   string            `json:"name,omitempty"`
	UID    string            `json:"uid,omitempty"`
	Labels map[string]string `json:"labels,omitempty"`
}

// containerStatus has one of its states.
type containerStatus struct {
	Name     string `json:"name"`
	Restarts int    `json:"restartCount"`
	State    struct {
		Waiting    *struct{ Reason, Message string } `json:"waiting"`
		Running    *struct{}                         `json:"running"`
		Terminated *struct {
			ExitCode int    `json:"exitCode"`
			Message  string `json:"message"`
		} `json:"terminated"`
	} `json:"state"`
}

// statusOf returns that of a container, or an empty one.
func statusOf(all []containerStatus, name string) containerStatus {
	for _, s := range all {
		if s.Name == name {
			return s
		}
	}
	return containerStatus{}
}

// statefulSet is what matters here of a StatefulSet.
type statefulSet struct {
	Spec struct {
		Replicas    int    `json:"replicas"`
		ServiceName string `json:"serviceName"`
		Template    struct {
			Spec struct {
				ShareProcessNamespace bool `json:"shareProcessNamespace"`
			} `json:"spec"`
		} `json:"template"`
	} `json:"spec"`
}

const (
	apiPatience = 30 * time.Second       // for an API server that does not answer
	pause       = 500 * time.Millisecond // between two looks
)

// call asks the API server about an object of a kind, or about all if name is "". It asks again while that may help.
func (c *Cluster) call(ctx context.Context, method, kind, name string, body, into any) error {
	path := fmt.Sprintf(kind, url.PathEscape(c.api.Namespace))
	if name != "" {
		path += "/" + name
	}
	trying, cancel := context.WithTimeout(ctx, apiPatience)
	defer cancel()
	for {
		err := c.api.Call(trying, method, path, body, into)
		if err == nil || !kube.IsTransient(err) || !loadclient.Pause(trying, pause) {
			return err
		}
	}
}

// status returns that of a refusal, or 0.
func status(err error) int {
	if refusal, ok := errors.AsType[*kube.Error](err); ok {
		return refusal.Status
	}
	return 0
}

// await asks until done reports true, and says in vain for what.
func await(ctx context.Context, what string, done func() (bool, error)) error {
	for {
		ok, err := done()
		if ok || err != nil {
			return err
		}
		if !loadclient.Pause(ctx, pause) {
			return fmt.Errorf("waited in vain until %s: %w", what, context.Cause(ctx))
		}
	}
}

// remove deletes an object and returns at once. What is not there any more is deleted.
func (c *Cluster) remove(ctx context.Context, kind, name string, options any) error {
	err := c.call(ctx, http.MethodDelete, kind, name, options, nil)
	if status(err) == http.StatusNotFound {
		return nil
	}
	return err
}

// gone waits until there is no object of a name.
func (c *Cluster) gone(ctx context.Context, kind, name string) error {
	return await(ctx, name+" is gone", func() (bool, error) {
		err := c.call(ctx, http.MethodGet, kind, name, nil, nil)
		if status(err) == http.StatusNotFound {
			return true, nil
		}
		return false, err
	})
}

// right is something that the pod's service account may be allowed to do.
type right struct{ verb, group, resource, subresource, name string }

// may returns an error if a right is lacking.
func (c *Cluster) may(ctx context.Context, rights ...right) error {
	for _, r := range rights {
		review := map[string]any{
			"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview",
			"spec": map[string]any{"resourceAttributes": map[string]string{
				"namespace": c.api.Namespace, "verb": r.verb, "group": r.group, "resource": r.resource, "subresource": r.subresource, "name": r.name,
			}},
		}
		var answer struct{ Status struct{ Allowed bool } }
		if err := c.api.Call(ctx, http.MethodPost, "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", review, &answer); err != nil {
			return err
		}
		if !answer.Status.Allowed {
			what := r.resource
			if r.subresource != "" {
				what += "/" + r.subresource
			}
			return fmt.Errorf("the service account may not %s %s %s: see chaos.allow of the chart", r.verb, what, r.name)
		}
	}
	return nil
}
