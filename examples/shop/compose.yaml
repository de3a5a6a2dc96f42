# A shop that takes orders: proxy -> web -> Redis -> worker -> PostgreSQL. docs/guides/docker.md shows how to run it.
name: shop

x-stardust:
  update: {canary: 1, surge: 1, healthyS: 2}

x-app: &app
  image: ${REGISTRY:-127.0.0.1:5000}/shop/app
  restart: unless-stopped
  mem_limit: 128m
  networks: [back]
  secrets: [db-password]
  volumes: ["./scripts:/scripts:ro"]

x-check: &check
  interval: 10s
  timeout: 30s
  start_period: 5m

services:
  proxy:
    image: ${REGISTRY:-127.0.0.1:5000}/shop/nginx
    command: [nginx, -c, /etc/shop.conf]
    restart: unless-stopped
    mem_limit: 64m
    networks: [front]
    ports: ["8080:80"]
    configs: [{source: proxy, target: /etc/shop.conf}]
    stop_signal: SIGQUIT
    depends_on:
      web: {condition: service_healthy}

  web:
    <<: *app
    command: [/scripts/with-database, busybox, httpd, -f, -p, "80", -h, /srv]
    deploy: {replicas: 3}
    networks: [front, back]
    environment:
      GREETING: ${GREETING:-Welcome}
    volumes: ["./scripts:/scripts:ro", "./web:/srv:ro"]
    healthcheck:
      <<: *check
      test: [CMD, busybox, wget, -q, -O, /dev/null, "http://127.0.0.1/cgi-bin/greeting"]
    depends_on: &prepared
      redis: {condition: service_healthy}
      migrate: {condition: service_completed_successfully}

  worker:
    <<: *app
    command: [/scripts/with-database, /scripts/worker]
    depends_on: *prepared

  migrate:
    <<: *app
    command: [/scripts/with-database, psql, -c, "create table if not exists orders (item text primary key)"]
    restart: "no"
    depends_on:
      db: {condition: service_healthy}

  redis:
    image: ${REGISTRY:-127.0.0.1:5000}/shop/redis
    command: [redis-server, --protected-mode, "no", --dir, /data, --appendonly, "yes", --appendfsync, always]
    user: "999"
    restart: unless-stopped
    mem_limit: 128m
    networks: [back]
    volumes: ["queue:/data"]
    healthcheck:
      <<: *check
      test: [CMD, redis-cli, ping]

  db:
    <<: *app
    image: ${REGISTRY:-127.0.0.1:5000}/shop/postgres
    command: [/scripts/database]
    user: "999"
    mem_limit: 320m
    volumes: ["./scripts:/scripts:ro", "orders:/data"]
    stop_signal: SIGINT
    healthcheck:
      <<: *check
      test: [CMD, pg_isready, -h, 127.0.0.1]

networks:
  front:
  back: {internal: true}

volumes:
  queue:
  orders:

configs:
  proxy: {file: ./nginx.conf}

secrets:
  db-password: {external: true, name: shop-db-password}
