// Package checks tests the Helm chart and the files in deploy without a Kubernetes cluster. Run it
// with make chart. It is a separate module, so that Holdfast does not depend on Helm or Kubernetes.
//
// The tests render the chart for a table of values, singly and in pairs. Every result must:
//
//   - match the Kubernetes OpenAPI schemas and the Go types of the custom resources;
//   - satisfy the restricted Pod Security Standard;
//   - have correct selectors, no dangling references and no duplicate resources.
//
// Other tests evaluate the alert rules, validate the dashboard and scrape configurations, and check
// flags and environment variables against the real binary.
package checks
