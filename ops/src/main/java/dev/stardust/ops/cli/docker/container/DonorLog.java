package dev.stardust.ops.cli.docker.container;

import dev.stardust.ops.cli.vm.VmLog;
import dev.stardust.ops.resource.Api;
import java.io.IOException;
import java.util.List;

/** The log of a donor up to its snapshot. The snapshot holds it as a file, so that gateways on other machines can replay it. */
record DonorLog(List<VmLog.Piece> pieces) {
    static final int MAX_CHARACTERS = 1 << 20;

    private static final String FILE = "/run/.stardust-warm-log";

    /** Allows for the escapes and the structure of JSON. */
    private static final int MAX_BYTES = 32 * MAX_CHARACTERS;

    static DonorLog readFrom(GuestFiles guest) throws IOException {
        return Api.JSON.readValue(guest.read(FILE, MAX_BYTES), DonorLog.class);
    }

    void writeTo(GuestFiles guest) throws IOException {
        guest.write(FILE, Api.JSON.writeValueAsBytes(this));
    }
}
