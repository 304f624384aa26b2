name: shop

x-weft-volumes: together # the loss of any other node leaves all data in reach

x-app: &app
  build: ./app
  environment:
    DATABASE_URL: postgresql://postgres:${DB_PASSWORD:?}@db/postgres
    REDIS_URL: redis://redis

services:
  nginx:
    image: nginx:1.28
    volumes:
      - ./nginx.conf:/etc/nginx/nginx.conf:ro
    labels:
      com.docker.lb.hosts: ${SHOP_HOST:-shop.example.com}
      com.docker.lb.port: "80"
      weft.http-affinity: node # each proxy prefers the nginx beside it
    deploy:
      mode: global
    depends_on: [web]

  web:
    <<: *app
    labels:
      weft.ready-port: "8000" # a new task gets requests only when it listens
      weft.volumes: share # the old task keeps the uploads until then
    volumes:
      - uploads:/uploads
    depends_on:
      migrate: { condition: service_completed_successfully }
      redis: { condition: service_started }

  worker:
    <<: *app
    command: python3 worker.py
    labels:
      weft.volumes: share
    volumes:
      - uploads:/uploads
    depends_on:
      migrate: { condition: service_completed_successfully }
      redis: { condition: service_started }

  migrate:
    <<: *app
    command: python3 -m alembic upgrade head
    labels:
      weft.rollback: skip # an old Alembic fails on a newer database
    depends_on:
      db: { condition: service_healthy }

  db:
    image: postgres:15
    environment:
      POSTGRES_PASSWORD: ${DB_PASSWORD:?}
    volumes:
      - data:/var/lib/postgresql/data
    healthcheck:
      test: pg_isready -h 127.0.0.1 -U postgres
      start_interval: 1s
      start_period: 5m

  redis:
    image: redis:7
    command: redis-server --dir /data --appendonly yes --protected-mode no
    volumes:
      - queue:/data

volumes:
  data:
  queue:
  uploads:
