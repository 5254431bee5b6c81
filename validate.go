package holdfast

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/placement"
	"github.com/holdfast-dev/holdfast/transport"
	"github.com/holdfast-dev/holdfast/transport/admin"
	"github.com/holdfast-dev/holdfast/transport/link"
)

// minMemoryBytes is below which nothing useful fits.
const minMemoryBytes = 16 << 20

// FieldError is a mistake in a [Config].
type FieldError struct {
	Field string // as Limits.Objects
	Err   error  // goes on behind the field's name: "is 0: want 1 to 100000000"
}

// Error implements error.
func (e *FieldError) Error() string { return "holdfast: Config." + e.Field + " " + e.Err.Error() }

// Unwrap returns Err.
func (e *FieldError) Unwrap() error { return e.Err }

// wrong makes a FieldError. The format goes on behind the field's name.
func wrong(field, format string, args ...any) error {
	return &FieldError{Field: field, Err: fmt.Errorf(format, args...)}
}

// Validate reports every mistake at once, each as a [FieldError]. Start does so, too.
func (c Config) Validate() error {
	c = c.WithDefaults()
	l := c.Limits
	errs := []error{
		checkName(c.Name),
		checkAddress("HTTPAddr", c.HTTPAddr),
		checkAddress("AdminAddr", c.AdminAddr),
		checkRange("Limits.IdleTimeout", l.IdleTimeout, 100*time.Millisecond, 24*time.Hour),
		checkRange("Limits.IdempotencyTTL", l.IdempotencyTTL, time.Minute, 7*24*time.Hour),
		checkRange("Limits.StopTimeout", max(l.StopTimeout, 0), 0, time.Hour),
		checkRange("Limits.CloseSpread", max(l.CloseSpread, 0), 0, 5*time.Minute),
		checkRange("Limits.Objects", l.Objects, 1, 100_000_000),
		checkRange("Limits.BodyBytes", l.BodyBytes, 1, 1<<50),
		checkRange("Limits.MessageBytes", l.MessageBytes, 1, link.MaxMessageBytes),
		checkRange("FeatureLevel", c.FeatureLevel, 1, cluster.NewestFeatureLevel),
		c.Cluster.validate(),
	}
	if c.Classes == nil {
		errs = append(errs, wrong("Classes",
			"is nil: want the classes, by the names that their addresses have; an empty map if Node.SetClasses brings them"))
	}
	if l.MemoryBytes != 0 {
		errs = append(errs, checkRange("Limits.MemoryBytes", l.MemoryBytes, minMemoryBytes, 1<<50))
	}
	if c.HTTPAddr != "" && c.HTTPAddr == c.AdminAddr && !strings.HasSuffix(c.HTTPAddr, ":0") {
		errs = append(errs, wrong("AdminAddr", "is %q, as the clients' address is: they need one each", c.AdminAddr))
	}
	if err := placement.ValidateShards(c.Shards); err != nil {
		errs = append(errs, wrong("Shards", "is %d: %w", c.Shards, err))
	}
	if c.AdminToken != "" {
		if _, err := admin.ParseToken([]byte(c.AdminToken)); err != nil {
			errs = append(errs, wrong("AdminToken", "cannot be used: %w", err))
		}
	}
	web := transport.ServerConfig{TrustedProxies: c.HTTP.TrustedProxies, Hosts: c.HTTP.Hosts, Origins: c.HTTP.Origins}
	if err := web.Validate(); err != nil {
		errs = append(errs, wrong("HTTP", "cannot be used: %w", err))
	}
	return errors.Join(errs...)
}

func (c *ClusterConfig) validate() error {
	if c == nil {
		return nil
	}
	errs := []error{
		checkAddress("Cluster.PeerAddr", c.PeerAddr),
		checkAddress("Cluster.GossipAddr", c.GossipAddr),
		checkRange("Cluster.BootstrapExpect", c.BootstrapExpect, 0, 255),
		checkRange("Cluster.GracePeriod", c.GracePeriod, time.Second, 30*24*time.Hour),
	}
	switch keys := c.Key != nil || c.Certificates != nil; {
	case keys && c.Insecure:
		errs = append(errs, wrong("Cluster.Insecure", "is true, and there are keys: want one or the other"))
	case !keys && !c.Insecure:
		errs = append(errs, wrong("Cluster.Key",
			"is nil: nodes need what they trust each other by. Make one with NewKey of 32 random bytes, the same for all nodes"))
	}
	return errors.Join(errs...)
}

func checkAddress(field, address string) error {
	if address == "" {
		return nil
	}
	_, port, err := net.SplitHostPort(address)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	if err != nil {
		return wrong(field, "is %q: want HOST:PORT, as 127.0.0.1:8080: %w", address, err)
	}
	return nil
}

func checkRange[T int | int64 | time.Duration](field string, value, least, most T) error {
	if value < least || value > most {
		return wrong(field, "is %v: want %v to %v", value, least, most)
	}
	return nil
}

// checkName keeps names printable and free of the characters that separate the parts
// of a replica ID.
func checkName(name string) error {
	if name == "" {
		return nil
	}
	if len(name) > maxNodeNameBytes || strings.Trim(name, nameCharacters) != "" || strings.ContainsAny(name[:1], ".-_") {
		return wrong("Name", "is %q: want 1 to %d letters, digits, '.', '-' or '_', beginning with a letter or digit", name, maxNodeNameBytes)
	}
	return nil
}

// certificate returns what the node shows to others; nil: nothing.
func (c *ClusterConfig) certificate() *Key {
	if c == nil {
		return nil
	}
	return cmp.Or(c.Certificates, c.Key)
}
