# This version of the SDK reads the keys, the region and the authority from the environment, but not yet the endpoint.
files:
  service: S3
  bucket: pictures
  endpoint: <%= ENV.fetch("AWS_ENDPOINT_URL_S3") %>
  force_path_style: true
  upload:
    multipart_threshold: <%= 6.megabytes %>
