# Lets 'docker compose' run the shop, because it has no external secrets:
#   DB_PASSWORD=... docker compose -f compose.yaml -f compose.docker.yaml up
secrets:
  db-password: !override {environment: DB_PASSWORD}
