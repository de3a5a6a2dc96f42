package dev.stardust.ops.cli.docker.http;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorDetail;
import dev.stardust.ops.apiclient.CliException;

/** An error response of the Docker API. Clients match some messages, such as {@code No such container}. */
public final class DockerException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private final int status;

    public DockerException(int status, String message) {
        super(message);
        this.status = status;
    }

    public static DockerException invalid(String message) {
        return new DockerException(400, message);
    }

    public static DockerException notFound(String message) {
        return new DockerException(404, message);
    }

    public static DockerException conflict(String message) {
        return new DockerException(409, message);
    }

    public static DockerException unsupported(String feature, String remedy) {
        return new DockerException(501, "Stardust's Docker API does not support " + feature + ": " + remedy);
    }

    /** Converts any failure. A node's NOT_FOUND is no 404, which clients would take for their container or image. */
    public static DockerException of(Exception failure) {
        if (failure instanceof DockerException own) {
            return own;
        }
        int code = failure instanceof CliException e
                ? e.exitCode()
                : failure instanceof ClusterException e
                        ? CliException.exitCodeOf(e.code().name())
                        : 0;
        boolean forbidden = failure instanceof CliException e
                && (e.is(ErrorDetail.Kind.FORBIDDEN) || e.is(ErrorDetail.Kind.TOKEN_REJECTED));
        return new DockerException(
                forbidden ? 403 : code == CliException.USAGE ? 400 : code == CliException.CONFLICT ? 409 : 500,
                Causes.text(failure));
    }

    public int status() {
        return status;
    }
}
