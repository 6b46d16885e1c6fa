output "database_password" {
  description = "Password of the database's user."
  value       = random_password.this["database"].result
  sensitive   = true
}

output "values" {
  description = "Values file for the Helm chart."
  value = yamlencode({
    database = {
      existingSecret = var.database_secret
      secretKey      = var.database.verify ? "verified-url" : "url"
      caKey          = var.database.ca == null ? "" : "ca.pem"
      proxy          = var.database.proxy
    }
    existingSecret = var.keys_secret
    coldStorage    = var.cold_storage
    serviceAccount = { annotations = var.service_account_annotations }
    podLabels      = var.pod_labels
  })
}

output "secrets" {
  description = "Kubernetes Secrets that the values name, for kubectl apply."
  value = jsonencode({
    apiVersion = "v1"
    kind       = "List"
    items = [for name, data in local.data : {
      apiVersion = "v1"
      kind       = "Secret"
      metadata   = { name = name, namespace = var.namespace }
      stringData = data
    }]
  })
  sensitive = true
}
