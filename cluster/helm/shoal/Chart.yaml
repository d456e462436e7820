apiVersion: v2
name: shoal
description: The Shoal nodes of one region.
type: application
version: 0.7.0
appVersion: "0.7.0"
