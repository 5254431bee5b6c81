package main

// The settings in this file must match deploy/Dockerfile.
const (
	binaryPath = "/holdfast"
	dataPath   = "/data"
	nonroot    = 65532 // user and group
)

// settings holds the execution parameters of an OCI image configuration.
type settings struct {
	User         string              `json:"User"`
	ExposedPorts map[string]struct{} `json:"ExposedPorts"`
	Env          []string            `json:"Env"`
	Entrypoint   []string            `json:"Entrypoint"`
	Volumes      map[string]struct{} `json:"Volumes"`
	WorkingDir   string              `json:"WorkingDir"`
	Labels       map[string]string   `json:"Labels"`
}

func (i image) settings() settings {
	s := settings{
		User:       "65532:65532",
		Entrypoint: []string{binaryPath},
		WorkingDir: "/",
		// Listen on all interfaces of the container. The admin API then requires a token, and the
		// peer listeners start only in cluster mode.
		Env: []string{
			"HOLDFAST_DATA=" + dataPath,
			"HOLDFAST_HTTP=0.0.0.0:8080",
			"HOLDFAST_ADMIN=0.0.0.0:8081",
			"HOLDFAST_PEER_ADDR=0.0.0.0:7000",
			"HOLDFAST_GOSSIP=0.0.0.0:7946",
		},
		ExposedPorts: map[string]struct{}{"8080/tcp": {}, "8081/tcp": {}, "7000/tcp": {}, "7946/tcp": {}, "7946/udp": {}},
		Volumes:      map[string]struct{}{dataPath: {}},
		Labels: map[string]string{
			"org.opencontainers.image.title":       "holdfast",
			"org.opencontainers.image.description": "Self-hosted, clustered runtime for durable objects",
			"org.opencontainers.image.licenses":    "Apache-2.0",
		},
	}
	if i.version != "" {
		s.Labels["org.opencontainers.image.version"] = i.version
	}
	return s
}
