package bundle

import (
	"encoding/json"
	"errors"
)

// Service makes the Worker of a script available in env. The script may be the bundle's own.
type Service struct {
	Binding string `json:"binding"`
	Script  string `json:"script"`
	// Entrypoint names an export of the script. It is empty for the default export.
	Entrypoint string `json:"entrypoint,omitempty"`
	// Props is the JSON value that the entrypoint sees as ctx.props, or empty.
	Props json.RawMessage `json:"props,omitempty"`
}

func (s *Service) check() error {
	err := errors.Join(checkIdentifier("binding", s.Binding), checkName("service", s.Script))
	if s.Entrypoint != "" {
		err = errors.Join(err, checkIdentifier("entrypoint", s.Entrypoint))
	}
	return err
}
