package pods

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/holdfast-dev/holdfast/cmd/internal/kube"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

// API paths of resources, with %s for the namespace.
const (
	podKind   = "/api/v1/namespaces/%s/pods"
	claimKind = "/api/v1/namespaces/%s/persistentvolumeclaims"
	mapKind   = "/api/v1/namespaces/%s/configmaps"
	setKind   = "/apis/apps/v1/namespaces/%s/statefulsets"
	sizeKind  = "/apis/holdfast.dev/v1alpha1/namespaces/%s/holdfastclusters"
	netKind   = "/apis/" + meshGroup + "/" + meshVersion + "/namespaces/%s/networkchaos"
)

const containerName = "holdfast"

// pod is the subset of a Kubernetes Pod that this package uses.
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

func statusOf(all []containerStatus, name string) containerStatus {
	for _, s := range all {
		if s.Name == name {
			return s
		}
	}
	return containerStatus{}
}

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
	apiTimeout   = 30 * time.Second // limits one API call, including its retries
	pollInterval = 500 * time.Millisecond
)

// call sends an API request for a resource, or for its collection if name is empty. It retries
// transient errors.
func (c *Cluster) call(ctx context.Context, method, kind, name string, body, into any) error {
	path := fmt.Sprintf(kind, url.PathEscape(c.api.Namespace))
	if name != "" {
		path += "/" + name
	}
	trying, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	for {
		err := c.api.Call(trying, method, path, body, into)
		if err == nil || !kube.IsTransient(err) || !retry.Sleep(trying, pollInterval) {
			return err
		}
	}
}

// status returns the HTTP status of an API error, or 0.
func status(err error) int {
	if apiErr, ok := errors.AsType[*kube.Error](err); ok {
		return apiErr.Status
	}
	return 0
}

// await polls until done returns true or an error. If ctx ends first, the error message uses the
// what argument to describe the awaited condition.
func await(ctx context.Context, what string, done func() (bool, error)) error {
	for {
		ok, err := done()
		if ok || err != nil {
			return err
		}
		if !retry.Sleep(ctx, pollInterval) {
			return fmt.Errorf("wait until %s: %w", what, context.Cause(ctx))
		}
	}
}

// remove requests the deletion of a resource. A missing resource is not an error.
func (c *Cluster) remove(ctx context.Context, kind, name string, options any) error {
	err := c.call(ctx, http.MethodDelete, kind, name, options, nil)
	if status(err) == http.StatusNotFound {
		return nil
	}
	return err
}

func (c *Cluster) awaitDeleted(ctx context.Context, kind, name string) error {
	return await(ctx, name+" is gone", func() (bool, error) {
		err := c.call(ctx, http.MethodGet, kind, name, nil, nil)
		if status(err) == http.StatusNotFound {
			return true, nil
		}
		return false, err
	})
}

// permission is an RBAC permission.
type permission struct{ verb, group, resource, subresource, name string }

// may returns an error unless the service account has all the given permissions.
func (c *Cluster) may(ctx context.Context, permissions ...permission) error {
	for _, r := range permissions {
		review := map[string]any{
			"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview",
			"spec": map[string]any{"resourceAttributes": map[string]string{
				"namespace": c.api.Namespace, "verb": r.verb, "group": r.group, "resource": r.resource, "subresource": r.subresource, "name": r.name,
			}},
		}
		var response struct{ Status struct{ Allowed bool } }
		if err := c.api.Call(ctx, http.MethodPost, "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", review, &response); err != nil {
			return err
		}
		if !response.Status.Allowed {
			what := r.resource
			if r.subresource != "" {
				what += "/" + r.subresource
			}
			return fmt.Errorf("the service account may not %s %s %s: see chaos.allow of the chart", r.verb, what, r.name)
		}
	}
	return nil
}
