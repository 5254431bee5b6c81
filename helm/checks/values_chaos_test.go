package checks

func chaosCases() []valuesCase {
	const (
		job  = "CronJob/holdfast-chaos spec jobTemplate spec template spec "
		role = "Role/holdfast-chaos "
		pod  = statefulSet + "spec template spec "
	)
	return []valuesCase{
		{name: "no chaos by default", none: []string{"CronJob/holdfast-chaos", role + "rules", "ServiceAccount/holdfast-chaos", pod + "shareProcessNamespace"}},
		{
			name: "chaos", values: `chaos: {enabled: true, args: [--duration=1m]}`,
			want: []string{
				"CronJob/holdfast-chaos spec suspend = true",
				job + "containers chaos image = ghcr.io/holdfast-dev/holdfast-chaos:0.1.0",
				job + "containers chaos args = [--kubernetes=holdfast, --admin-token-file=/etc/holdfast/admin/admin.token, --output=/report, " +
					"--image=ghcr.io/holdfast-dev/holdfast-chaos:0.1.0, --duration=1m]",
				job + "volumes admin secret items = [{key: admin.token, path: admin.token}]",
				role + "rules = [{apiGroups: [apps], resources: [statefulsets], resourceNames: [holdfast], verbs: [get]}, " +
					"{apiGroups: [''], resources: [pods], resourceNames: [holdfast-0, holdfast-1, holdfast-2], verbs: [get, delete]}, " +
					"{apiGroups: [''], resources: [pods/ephemeralcontainers], resourceNames: [holdfast-0, holdfast-1, holdfast-2], verbs: [patch]}]",
				"RoleBinding/holdfast-chaos subjects = [{kind: ServiceAccount, name: holdfast-chaos, namespace: apps}]",
			},
			none: []string{"ConfigMap/holdfast-chaos", pod + "shareProcessNamespace"},
		},
		{
			name: "chaos of all kinds, every week",
			values: `chaos: {enabled: true, image: {repository: mine, tag: "2"}, allow: [scale, volumes, network], shareProcessNamespace: true,
  schedule: "0 10 * * 2", reportClaim: my-reports}`,
			want: []string{
				"CronJob/holdfast-chaos spec suspend = false",
				"CronJob/holdfast-chaos spec schedule = 0 10 * * 2",
				"ConfigMap/holdfast-chaos metadata name = holdfast-chaos",
				job + "containers chaos args = [--kubernetes=holdfast, --admin-token-file=/etc/holdfast/admin/admin.token, --output=/report]",
				job + "volumes report persistentVolumeClaim claimName = my-reports",
				pod + "shareProcessNamespace = true",
				role + "rules 1 resourceNames = [holdfast-0, holdfast-1, holdfast-2, holdfast-3]",
				role + "rules 2 = {apiGroups: [''], resources: [persistentvolumeclaims], resourceNames: [data-holdfast-0, data-holdfast-1, " +
					"data-holdfast-2, data-holdfast-3], verbs: [delete]}",
				role + "rules 3 = {apiGroups: [holdfast.dev], resources: [holdfastclusters/scale], resourceNames: [holdfast], verbs: [patch]}",
				role + "rules 4 = {apiGroups: [''], resources: [configmaps], resourceNames: [holdfast-chaos], verbs: [get, patch]}",
				role + "rules 5 = {apiGroups: [chaos-mesh.org], resources: [networkchaos], verbs: [create, get, list, delete]}",
			},
			alone: true, // conflicts with the previous case
		},
		{
			name:   "chaos behind a network policy",
			values: `{chaos: {enabled: true}, networkPolicy: {clients: [{podSelector: {}}], admin: [{podSelector: {}}]}}`,
			want: []string{
				networkPolicy + "ingress 1 from 2 podSelector matchLabels app.kubernetes.io/component = chaos",
				networkPolicy + "ingress 2 from 2 podSelector matchLabels app.kubernetes.io/component = chaos",
			},
			alone: true,
		},
	}
}
