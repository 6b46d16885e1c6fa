variable "project" {
  description = "ID of the project, which also has the GKE cluster."
  type        = string
}

variable "region" {
  description = "Region of the bucket and the database, such as europe-west3."
  type        = string
  validation {
    condition     = can(regex("^[a-z]+-[a-z]+[0-9]+$", var.region))
    error_message = "Expected a region such as europe-west3, not a zone."
  }
}

variable "name" {
  description = "Name of the database and the service account."
  type        = string
  default     = "search-cluster"
  validation {
    condition     = can(regex("^[a-z][a-z0-9-]{4,28}[a-z0-9]$", var.name))
    error_message = "Use 6 to 30 lower-case letters, digits and hyphens, beginning with a letter."
  }
}

variable "bucket" {
  description = "Name of the bucket to create. Names are unique among all customers of Google Cloud."
  type        = string
  validation {
    condition     = can(regex("^[a-z0-9][a-z0-9_-]{1,61}[a-z0-9]$", var.bucket))
    error_message = "Use 3 to 63 lower-case letters, digits, hyphens and underscores."
  }
}

variable "network" {
  description = "VPC of the GKE cluster, with private services access: projects/PROJECT/global/networks/NAME."
  type        = string
  validation {
    condition     = can(regex("projects/[^/]+/global/networks/[^/]+$", var.network))
    error_message = "Expected projects/PROJECT/global/networks/NAME."
  }
}

variable "namespace" {
  description = "Kubernetes namespace of the chart's release."
  type        = string
  default     = "default"
}

variable "service_account" {
  description = "Kubernetes service account of the pods. The release NAME has NAME-aeterna."
  type        = string
  default     = "search-aeterna"
}

variable "database" {
  description = "Version, machine type and initial disk size of PostgreSQL. The disk grows as needed."
  type = object({
    version   = optional(string, "POSTGRES_15")
    tier      = optional(string, "db-custom-2-8192")
    gigabytes = optional(number, 50)
  })
  default = {}
  validation {
    condition     = startswith(var.database.version, "POSTGRES_") && var.database.gigabytes >= 10
    error_message = "Expected a version such as POSTGRES_15, and at least 10 gigabytes."
  }
}

variable "database_proxy_image" {
  description = "Image of the Cloud SQL Auth Proxy, version 2, which runs beside each node. Without it, nodes do not verify the database."
  type        = string
  default     = null
}

variable "deletion_protection" {
  description = "Protect the database from deletion."
  type        = bool
  default     = true
}

variable "labels" {
  description = "Labels of the bucket and the database."
  type        = map(string)
  default     = {}
}
