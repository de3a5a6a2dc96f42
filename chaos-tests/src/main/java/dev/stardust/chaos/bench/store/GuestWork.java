package dev.stardust.chaos.bench.store;

import dev.stardust.chaos.External;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * The work of each guest in {@link DensityPart}. All guests install the same packages with dpkg. Each also writes data
 * that no other guest has: half is a web server's log, and half is random, like uploads that are already compressed.
 */
record GuestWork(Path packages, int ownMb) {
    /** They depend only on the C library, so every Debian image can install them. */
    private static final String PACKAGES = "make libsqlite3-0";

    private static final int TIMEOUT_S = 300;

    private static final String SCRIPT =
            """
            dpkg -i /var/cache/debs/*.deb
            rm -r /var/cache/debs
            make --version
            mkdir -p /srv/uploads
            for i in 1 2 3 4 5; do head -c $((HALF / 5)) /dev/urandom >/srv/uploads/$i; done
            awk -v seed=SEED -v left=HALF 'function r(n) { return int(rand() * n) } BEGIN {
              srand(seed)
              while (left > 0) {
                t += r(3)
                line = sprintf("%d.%d.%d.%d - - [%d] \\"GET /items/%d?session=%08x HTTP/1.1\\" 200 %d \\"-\\" \\"%s\\"",
                  r(224), r(256), r(256), r(256), 1700000000 + t, r(100000), r(2147483647), r(50000),
                  "Mozilla/5.0 (X11; Linux x86_64) Gecko/20100101 Firefox/" (100 + r(30)) ".0")
                print line
                left -= length(line) + 1
              }
            }' >/var/log/access.log
            sync
            """;

    /** Downloads the packages into a new directory below {@code scratch}. */
    static GuestWork prepare(Path scratch, int ownMb) throws IOException {
        Path packages = Files.createDirectory(scratch.resolve("debs"));
        External.run(TIMEOUT_S, List.of("sh", "-ec", "cd \"$0\"; apt-get download " + PACKAGES, packages.toString()));
        return new GuestWork(packages, ownMb);
    }

    /** @param seed differs for each VM */
    void runIn(GuestNode node, String vm, int seed) {
        node.cli("cp " + packages + " " + vm + ":/var/cache/debs");
        node.shell(
                vm, SCRIPT.replace("HALF", Integer.toString(ownMb * 500_000)).replace("SEED", Integer.toString(seed)));
    }

    String description() {
        return "installed the packages " + PACKAGES.replace(" ", " and ") + " with dpkg, and wrote " + ownMb
                + " MB of its own: half a web server's log, and half random bytes";
    }
}
