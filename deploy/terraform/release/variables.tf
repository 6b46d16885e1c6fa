variable "namespace" {
  description = "Kubernetes namespace of the release."
  type        = string
}

variable "database" {
  description = "Address, name and user of the PostgreSQL database, and how nodes verify it."
  type = object({
    host = string
    name = string
    user = string
    # If false, the connection is only encrypted.
    verify = optional(bool, true)
    # PEM certificates of its authorities, unless they are public ones.
    ca = optional(string)
    # Container that listens on 127.0.0.1:5432, and encrypts and verifies the connection itself.
    proxy = optional(object({ image = string, args = list(string) }))
  })
}

variable "cold_storage" {
  description = "The chart's value coldStorage."
  type        = map(string)
}

variable "service_account_annotations" {
  description = "Annotations that give the pods their identity in the cloud."
  type        = map(string)
}

variable "pod_labels" {
  description = "Labels of the pods that their identity needs."
  type        = map(string)
  default     = {}
}

variable "database_secret" {
  description = "Name of the Kubernetes Secret with the database's URL."
  type        = string
  default     = "search-database"
}

variable "keys_secret" {
  description = "Name of the Kubernetes Secret with the cluster key and the administrator token."
  type        = string
  default     = "search-keys"
}
