package record

// ClassInfo describes a class that a node can run.
type ClassInfo struct {
	Name     string `json:"name"`
	IDName   string `json:"id_name"`
	Version  int    `json:"version"`
	Internal bool   `json:"objects_only"`
}
