package main

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

type imageInputs struct {
	name    string // includes the tag
	version string
	arch    string
	binary  []byte
	created time.Time
}

// Media types of the OCI image specification. Layers are uncompressed, so that digests do not
// depend on the compressor's version.
const (
	mediaManifest = "application/vnd.oci.image.manifest.v1+json"
	mediaConfig   = "application/vnd.oci.image.config.v1+json"
	mediaLayer    = "application/vnd.oci.image.layer.v1.tar"
	mediaIndex    = "application/vnd.oci.image.index.v1+json"
)

type blobDescriptor struct {
	MediaType   string            `json:"mediaType"`
	Digest      string            `json:"digest"`
	Size        int               `json:"size"`
	Platform    *platform         `json:"platform,omitempty"`
	Annotations map[string]string `json:"annotations,omitempty"`
}

type platform struct {
	Architecture string `json:"architecture"`
	OS           string `json:"os"`
}

type imageConfig struct {
	platform

	Created time.Time       `json:"created"`
	Config  containerConfig `json:"config"`
	RootFS  rootFS          `json:"rootfs"`
	History []layerHistory  `json:"history"`
}

type rootFS struct {
	Type    string   `json:"type"`
	DiffIDs []string `json:"diff_ids"`
}

type layerHistory struct {
	Created   time.Time `json:"created"`
	CreatedBy string    `json:"created_by"`
}

type manifest struct {
	SchemaVersion int              `json:"schemaVersion"`
	MediaType     string           `json:"mediaType"`
	Config        blobDescriptor   `json:"config"`
	Layers        []blobDescriptor `json:"layers"`
}

type imageIndex struct {
	SchemaVersion int              `json:"schemaVersion"`
	MediaType     string           `json:"mediaType"`
	Manifests     []blobDescriptor `json:"manifests"`
}

// dockerManifest is an element of manifest.json, which docker load reads.
type dockerManifest struct {
	Config   string
	RepoTags []string
	Layers   []string
}

// makeArchive returns the image as a tar file, and the digest of its manifest. The file is valid
// both as an OCI image layout and as a Docker archive.
func makeArchive(i imageInputs) (archive []byte, digest string, err error) {
	layers, err := i.layers()
	if err != nil {
		return nil, "", err
	}
	var files []tarEntry
	blob := func(mediaType string, content []byte) blobDescriptor {
		sum := sha256.Sum256(content)
		d := blobDescriptor{MediaType: mediaType, Digest: "sha256:" + hex.EncodeToString(sum[:]), Size: len(content)}
		files = append(files, tarEntry{path: d.path(), mode: 0o644, content: content})
		return d
	}
	document := func(v any) []byte {
		var text []byte
		if err == nil {
			text, err = json.Marshal(v) // deterministic: map keys are sorted
		}
		return text
	}
	here := platform{Architecture: i.arch, OS: "linux"}
	c := imageConfig{platform: here, Created: i.created, Config: i.settings(), RootFS: rootFS{Type: "layers"}}
	m := manifest{SchemaVersion: 2, MediaType: mediaManifest}
	d := dockerManifest{RepoTags: []string{i.name}}
	for _, l := range layers {
		at := blob(mediaLayer, l.content)
		c.RootFS.DiffIDs = append(c.RootFS.DiffIDs, at.Digest)
		c.History = append(c.History, layerHistory{Created: i.created, CreatedBy: l.description})
		m.Layers = append(m.Layers, at)
		d.Layers = append(d.Layers, at.path())
	}
	m.Config = blob(mediaConfig, document(c))
	d.Config = m.Config.path()
	at := blob(mediaManifest, document(m))
	at.Platform = &here
	// containerd reads the name from the first annotation, and skopeo from the second.
	at.Annotations = map[string]string{"io.containerd.image.name": i.name, "org.opencontainers.image.ref.name": i.name}
	files = append(
		files,
		tarEntry{path: "index.json", mode: 0o644, content: document(imageIndex{
			SchemaVersion: 2, MediaType: mediaIndex, Manifests: []blobDescriptor{at},
		})},
		tarEntry{path: "manifest.json", mode: 0o644, content: document([]dockerManifest{d})},
		tarEntry{path: "oci-layout", mode: 0o644, content: []byte(`{"imageLayoutVersion":"1.0.0"}`)},
	)
	if err != nil {
		return nil, "", fmt.Errorf("encode image metadata: %w", err)
	}
	archive, err = pack(files, i.created)
	return archive, at.Digest, err
}

func (d blobDescriptor) path() string {
	return "blobs/sha256/" + strings.TrimPrefix(d.Digest, "sha256:")
}

type layer struct {
	description string
	content     []byte
}

// layers returns the image's layers. The layer that changes least often comes first.
func (i imageInputs) layers() ([]layer, error) {
	data, err := pack([]tarEntry{{path: dataPath[1:] + "/", mode: 0o755, owner: nonroot}}, i.created)
	if err != nil {
		return nil, err
	}
	program, err := pack([]tarEntry{{path: binaryPath[1:], mode: 0o755, content: i.binary}}, i.created)
	if err != nil {
		return nil, err
	}
	return []layer{{"directory " + dataPath, data}, {"program " + binaryPath, program}}, nil
}

// tarEntry is a file, or a directory if its path ends in a slash.
type tarEntry struct {
	path    string
	mode    int64
	owner   int // user and group
	content []byte
}

// pack returns a deterministic tar archive.
func pack(files []tarEntry, at time.Time) ([]byte, error) {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, f := range files {
		header := &tar.Header{
			Typeflag: tar.TypeReg, Name: f.path, Size: int64(len(f.content)), Mode: f.mode,
			Uid: f.owner, Gid: f.owner, ModTime: at, Format: tar.FormatUSTAR,
		}
		if strings.HasSuffix(f.path, "/") {
			header.Typeflag = tar.TypeDir
		}
		if err := w.WriteHeader(header); err != nil {
			return nil, fmt.Errorf("pack %s: %w", f.path, err)
		}
		if _, err := w.Write(f.content); err != nil {
			return nil, fmt.Errorf("pack %s: %w", f.path, err)
		}
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}

// The settings in this file must match deploy/Dockerfile.
const (
	binaryPath = "/holdfast"
	dataPath   = "/data"
	nonroot    = 65532 // user and group
)

// containerConfig holds the execution parameters of an OCI image configuration.
type containerConfig struct {
	User         string              `json:"User"`
	ExposedPorts map[string]struct{} `json:"ExposedPorts"`
	Env          []string            `json:"Env"`
	Entrypoint   []string            `json:"Entrypoint"`
	Volumes      map[string]struct{} `json:"Volumes"`
	WorkingDir   string              `json:"WorkingDir"`
	Labels       map[string]string   `json:"Labels"`
}

func (i imageInputs) settings() containerConfig {
	s := containerConfig{
		User:       "65532:65532",
		Entrypoint: []string{binaryPath},
		WorkingDir: "/",
		// Listen on all interfaces of the container. On a non-loopback address, the admin API requires a
		// token. The peer listeners start only in cluster mode.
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
