package admin

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// Role is a set of admin permissions. Combine roles with |.
type Role uint8

// The roles. A token that has any role also has RoleRead.
const (
	// RoleRead shows the state of the cluster, including the names of classes and objects.
	RoleRead Role = 1 << iota
	// RoleOperate changes the state of the cluster.
	RoleOperate
	// RoleData reads and writes the data of objects, and whatever can contain it, such as backups,
	// logs of scripts and profiles.
	RoleData

	allRoles = RoleRead | RoleOperate | RoleData
)

// roleNames lists the names of the roles in the order of their bits.
func roleNames() []string { return []string{"read", "operate", "data"} }

// ParseRole parses a comma-separated list of role names. Errors do not repeat the text.
func ParseRole(text string) (role Role, _ error) {
	for name := range strings.SplitSeq(text, ",") {
		bit := slices.Index(roleNames(), name)
		if bit < 0 {
			return 0, fmt.Errorf("unknown role: want a comma-separated list of %s", strings.Join(roleNames(), ", "))
		}
		role |= 1 << bit
	}
	return role, nil
}

// String returns the format that [ParseRole] accepts.
func (r Role) String() string {
	var names []string
	for bit, name := range roleNames() {
		if r&(1<<bit) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, ",")
}

// operator is the authenticated sender of an admin request.
type operator struct {
	name string
	role Role
}

func (o operator) has(required Role) bool { return (o.role|RoleRead)&required == required }

type operatorKey struct{}

// Caller is the response to GET /whoami.
type Caller struct {
	Name  string   `json:"name"`  // as in the audit log
	Roles []string `json:"roles"` // always includes "read"
}

// CallerOf returns the authenticated sender of a request for an Operation.
func CallerOf(r *http.Request) Caller {
	who, _ := r.Context().Value(operatorKey{}).(operator)
	return Caller{Name: who.name, Roles: strings.Split((who.role | RoleRead).String(), ",")}
}
