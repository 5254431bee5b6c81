package record

// ClassInfo is what a node says of a class that it has.
type ClassInfo struct {
	Name        string `json:"name"`
	IDName      string `json:"id_name"`
	Version     int    `json:"version"`
	Internal bool   `json:"objects_only"`
}
