# An image of resonate, built from this clone: docker build -f examples/compose/Dockerfile .
FROM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -o /resonate ./cmd/resonate

FROM alpine:3
COPY --from=build /resonate /usr/local/bin/resonate
# A new volume for /data begins with these.
RUN mkdir -p /data/folder /data/state
ENV XDG_STATE_HOME=/data/state XDG_CONFIG_HOME=/shared RESONATE_DIR=/data/folder
ENTRYPOINT ["resonate"]
