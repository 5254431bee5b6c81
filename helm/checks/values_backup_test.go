package checks

func backupCases() []valuesCase {
	const recipient = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"
	return []valuesCase{
		{
			name: "no backups by default",
			none: []string{node + "env HOLDFAST_BACKUP_TO", node + "env HOLDFAST_BACKUP_RPO", node + "env HOLDFAST_RESTORE_FROM", node + "envFrom"},
		},
		{
			name:   "continuous backup",
			values: `backup: {location: "s3://bucket/holdfast?region=eu-west-1", credentialsSecret: my-s3, rpo: 0s, recipients: [` + recipient + `]}`,
			want: []string{
				node + "env HOLDFAST_BACKUP_TO value = s3://bucket/holdfast?region=eu-west-1",
				node + "env HOLDFAST_BACKUP_RECIPIENT value = " + recipient,
				node + "env HOLDFAST_BACKUP_INTERVAL value = 24h",
				node + "env HOLDFAST_BACKUP_RETENTION value = 168h",
				node + "env HOLDFAST_BACKUP_RPO value = 0s",
				node + "envFrom = [{secretRef: {name: my-s3}}]",
			},
		},
		{
			name:   "install from a backup",
			values: `restore: {location: "s3://bucket/holdfast", at: "2026-03-01T14:30:00Z", cluster: "0123", identitySecret: my-key}`,
			want: []string{
				node + "env HOLDFAST_RESTORE_FROM value = s3://bucket/holdfast",
				node + "env HOLDFAST_RESTORE_AT value = '2026-03-01T14:30:00Z'",
				node + "env HOLDFAST_RESTORE_CLUSTER value = '0123'",
				node + "env HOLDFAST_RESTORE_IDENTITY_FILE value = /etc/holdfast/restore/identity",
				statefulSet + "spec template spec volumes restore secret secretName = my-key",
			},
			none: []string{node + "env HOLDFAST_RESTORE_BACKUP", node + "env HOLDFAST_RESTORE_OLD_KEY_FILE"},
		},
		{
			name:   "install from a backup with another cluster key",
			values: `restore: {location: "s3://bucket/holdfast", oldKeySecret: my-old-key, skipSecrets: true}`,
			want: []string{
				node + "env HOLDFAST_RESTORE_OLD_KEY_FILE value = /etc/holdfast/restore-key/key",
				node + "env HOLDFAST_RESTORE_SKIP_SECRETS value = 'true'",
				statefulSet + "spec template spec volumes restore-key secret secretName = my-old-key",
			},
		},
	}
}
