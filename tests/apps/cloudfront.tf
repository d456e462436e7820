# The stack of cloudfront_tofu.py. Only the provider block differs from one for AWS.

terraform {
  required_providers {
    aws = { source = "registry.terraform.io/hashicorp/aws" }
  }
}

variable "endpoint" { type = string }
variable "origin_port" { type = number }
variable "public_key" { type = string }
variable "release" { type = string }
variable "ttl" { type = number }

provider "aws" {
  region                      = "eu-central-1"
  max_retries                 = 1
  skip_credentials_validation = true
  skip_metadata_api_check     = true
  skip_requesting_account_id  = true
  endpoints {
    cloudfront = var.endpoint
  }
}

data "aws_cloudfront_cache_policy" "optimized" {
  name = "Managed-CachingOptimized"
}

resource "aws_cloudfront_cache_policy" "pages" {
  name        = "pages"
  min_ttl     = 0
  default_ttl = var.ttl
  max_ttl     = 1000
  parameters_in_cache_key_and_forwarded_to_origin {
    enable_accept_encoding_gzip = true
    cookies_config { cookie_behavior = "none" }
    headers_config { header_behavior = "none" }
    query_strings_config {
      query_string_behavior = "whitelist"
      query_strings { items = ["v"] }
    }
  }
}

resource "aws_cloudfront_origin_request_policy" "pages" {
  name    = "pages"
  comment = var.release
  cookies_config { cookie_behavior = "none" }
  headers_config {
    header_behavior = "whitelist"
    headers { items = ["X-Release"] }
  }
  query_strings_config {
    query_string_behavior = "whitelist"
    query_strings { items = ["from"] }
  }
}

resource "aws_cloudfront_response_headers_policy" "pages" {
  name = "pages"
  custom_headers_config {
    items {
      header   = "X-Release"
      value    = var.release
      override = true
    }
  }
  security_headers_config {
    content_type_options { override = true }
  }
}

resource "aws_cloudfront_public_key" "signer" {
  name        = "signer"
  comment     = var.release
  encoded_key = var.public_key
}

resource "aws_cloudfront_key_group" "signers" {
  name    = "signers"
  comment = var.release
  items   = [aws_cloudfront_public_key.signer.id]
}

resource "aws_cloudfront_function" "release" {
  name    = "release"
  runtime = "cloudfront-js-2.0"
  publish = true
  code    = <<-JS
    function handler(event) {
      event.request.headers['x-release'] = {value: '${var.release}'};
      return event.request;
    }
  JS
}

resource "aws_cloudfront_distribution" "shop" {
  enabled             = true
  aliases             = ["tofu.example"]
  default_root_object = "${var.release}.html"
  tags                = { release = var.release }

  origin {
    origin_id   = "web"
    domain_name = "127.0.0.1"
    custom_origin_config {
      http_port              = var.origin_port
      https_port             = 443
      origin_protocol_policy = "http-only"
      origin_ssl_protocols   = ["TLSv1.2"]
    }
    custom_header {
      name  = "X-Secret"
      value = "swordfish"
    }
  }

  default_cache_behavior {
    target_origin_id           = "web"
    viewer_protocol_policy     = "allow-all"
    allowed_methods            = ["GET", "HEAD"]
    cached_methods             = ["GET", "HEAD"]
    compress                   = true
    cache_policy_id            = aws_cloudfront_cache_policy.pages.id
    origin_request_policy_id   = aws_cloudfront_origin_request_policy.pages.id
    response_headers_policy_id = aws_cloudfront_response_headers_policy.pages.id
    function_association {
      event_type   = "viewer-request"
      function_arn = aws_cloudfront_function.release.arn
    }
  }

  ordered_cache_behavior {
    path_pattern           = "/private/*"
    target_origin_id       = "web"
    viewer_protocol_policy = "allow-all"
    allowed_methods        = ["GET", "HEAD", "OPTIONS"]
    cached_methods         = ["GET", "HEAD"]
    cache_policy_id        = data.aws_cloudfront_cache_policy.optimized.id
    trusted_key_groups     = [aws_cloudfront_key_group.signers.id]
  }

  ordered_cache_behavior {
    path_pattern           = "/legacy/*"
    target_origin_id       = "web"
    viewer_protocol_policy = "redirect-to-https"
    allowed_methods        = ["GET", "HEAD"]
    cached_methods         = ["GET", "HEAD"]
    forwarded_values {
      query_string = false
      cookies { forward = "none" }
    }
  }

  custom_error_response {
    error_code         = 404
    response_code      = 404
    response_page_path = "/404.html"
  }

  restrictions {
    geo_restriction { restriction_type = "none" }
  }

  viewer_certificate {
    cloudfront_default_certificate = true
  }
}

output "ids" {
  value = {
    Distribution          = aws_cloudfront_distribution.shop.id
    CachePolicy           = aws_cloudfront_cache_policy.pages.id
    OriginRequestPolicy   = aws_cloudfront_origin_request_policy.pages.id
    ResponseHeadersPolicy = aws_cloudfront_response_headers_policy.pages.id
    KeyGroup              = aws_cloudfront_key_group.signers.id
    PublicKey             = aws_cloudfront_public_key.signer.id
  }
}
