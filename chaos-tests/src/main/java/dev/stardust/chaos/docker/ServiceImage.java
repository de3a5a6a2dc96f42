package dev.stardust.chaos.docker;

import dev.stardust.chaos.bench.ShopImages;
import dev.stardust.chaos.linux.ContainerArchive;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveOutputStream;

/**
 * Stand-ins for official images, built from Debian's packages. Each is named {@code localhost/NAME:latest}, so that no
 * client looks for a missing one on Docker Hub.
 */
public enum ServiceImage {
    BUSYBOX,
    POSTGRES,
    MARIADB;

    /** Writes the image into a directory, in the format of {@code docker save}. Only BusyBox needs no download. */
    public Path write(Path directory) throws IOException {
        Path file = directory.resolve(shortName() + ".tar");
        return switch (this) {
            case BUSYBOX ->
                ContainerArchive.write(
                        file, "{\"Env\": [\"PATH=/bin\"], \"Cmd\": [\"sh\"]}", List.of(ContainerArchive.layer(tar -> {
                            for (String program : List.of("awk", "env", "httpd", "nc", "wget")) {
                                ContainerArchive.linkToBusybox(tar, program);
                            }
                        })));
            case POSTGRES ->
                database(
                        file,
                        """
                        {"Entrypoint": ["docker-entrypoint.sh"], "Cmd": ["postgres"], "StopSignal": "SIGINT",
                         "Env": ["PATH=/usr/local/bin:/usr/sbin:/usr/bin", "LANG=C.UTF-8", "PGDATA=/var/lib/postgresql/data"],
                         "ExposedPorts": {"5432/tcp": {}}, "Volumes": {"/var/lib/postgresql/data": {}}}
                        """,
                        "postgres",
                        List.of("postgresql", "libc-bin", "gosu"));
            case MARIADB ->
                database(
                        file,
                        """
                        {"Entrypoint": ["docker-entrypoint.sh"], "Cmd": ["mariadbd"],
                         "Env": ["PATH=/usr/local/bin:/usr/sbin:/usr/bin"],
                         "ExposedPorts": {"3306/tcp": {}}, "Volumes": {"/var/lib/mysql": {}}}
                        """,
                        "mysql",
                        List.of("mariadb-server-core", "mariadb-client-core", "gosu"));
        };
    }

    private String shortName() {
        return name().toLowerCase(Locale.ROOT);
    }

    private Path database(Path file, String config, String user, List<String> packages) throws IOException {
        byte[] settings = ContainerArchive.tar(tar -> {
            for (String directory : List.of("docker-entrypoint-initdb.d/", "etc/mysql/", "etc/mysql/conf.d/")) {
                tar.putArchiveEntry(new TarArchiveEntry(directory));
                tar.closeArchiveEntry();
            }
            try (InputStream script = ServiceImage.class.getResourceAsStream(shortName() + "-entrypoint.sh")) {
                ContainerArchive.put(tar, "usr/local/bin/docker-entrypoint.sh", 0100755, script.readAllBytes());
            }
            text(tar, "etc/passwd", "root:x:0:0::/:/bin/sh\n" + user + ":x:999:999::/tmp:/bin/sh\n");
            text(tar, "etc/group", "root:x:0:\n" + user + ":x:999:\n");
        });
        return ContainerArchive.write(
                file, config, List.of(Files.readAllBytes(ShopImages.rootFileSystem(packages)), settings));
    }

    private static void text(TarArchiveOutputStream tar, String name, String text) throws IOException {
        ContainerArchive.put(tar, name, 0100644, text.getBytes(StandardCharsets.UTF_8));
    }
}
