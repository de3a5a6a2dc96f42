package dev.stardust.scheduler.request;

import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.VmEntry;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.zip.GZIPInputStream;
import java.util.zip.GZIPOutputStream;

/** Encodes the VMs of a deploy, their changes or its options as compressed JSON. */
public final class CompressedVmList {
    /** A limit on the decompressed size, far above the size of a cluster state transaction. */
    private static final int MOST_BYTES = 32 << 20;

    private CompressedVmList() {}

    public static byte[] of(List<?> vms) {
        ByteArrayOutputStream packed = new ByteArrayOutputStream();
        try (GZIPOutputStream out = new GZIPOutputStream(packed)) {
            out.write(Json.write(vms).getBytes(StandardCharsets.UTF_8));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return packed.toByteArray();
    }

    /** Decodes a list of VMs. Throws {@link IllegalArgumentException} if the data is invalid or too large. */
    public static List<VmEntry> open(byte[] packed) {
        return open(packed, VmEntry[].class);
    }

    public static List<VmChange> changes(byte[] packed) {
        return open(packed, VmChange[].class);
    }

    public static DeployOptions options(byte[] packed) {
        return open(packed, DeployOptions[].class).get(0);
    }

    public static <T> List<T> open(byte[] packed, Class<T[]> type) {
        try (GZIPInputStream in = new GZIPInputStream(new ByteArrayInputStream(packed))) {
            byte[] json = in.readNBytes(MOST_BYTES);
            if (json.length == MOST_BYTES) {
                throw new IllegalArgumentException("the settings of the deployment's VMs add up to more than "
                        + (MOST_BYTES >> 20) + " MiB: split it into several deployments");
            }
            return List.of(Json.read(new String(json, StandardCharsets.UTF_8), type));
        } catch (IOException e) {
            throw new IllegalArgumentException("cannot decode the list of VMs: " + e.getMessage(), e);
        }
    }
}
