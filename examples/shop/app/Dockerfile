FROM debian:12-slim
RUN apt-get update && apt-get install -y --no-install-recommends python3-gunicorn python3-alembic python3-psycopg2 python3-redis
COPY . /app
WORKDIR /app
EXPOSE 8000
# With --preload, gunicorn listens only when the application has loaded.
CMD ["python3", "-m", "gunicorn", "--preload", "--workers=2", "--bind=:8000", "web:application"]
