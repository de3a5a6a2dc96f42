package dev.stardust.vm.boot;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;

/** Builds the first MiB of an LVM 2.03 physical volume, which describes one logical volume that follows it. */
final class TestLvm {
    private static final int BYTES = 1 << 20;
    private static final int EXTENT_SECTORS = 8192;
    private static final int LABEL_AT = 512;
    private static final int METADATA_AT = 4096;
    private static final int TEXT_AT = 512;

    private TestLvm() {}

    static byte[] begin(String group, String volume, int extents) {
        String text = group + " {\nid = \"utAuvT-jrD9-GFAU-xgIS-XWCr-f4xs-6CuLw6\"\nseqno = 2\nformat = \"lvm2\"\n"
                + "status = [\"RESIZEABLE\", \"READ\", \"WRITE\"]\nflags = []\nextent_size = " + EXTENT_SECTORS
                + "\nmax_lv = 0\nmax_pv = 0\nmetadata_copies = 0\nphysical_volumes {\npv0 {\n"
                + "id = \"RZAuOK-YTr6-jiW0-75Bv-yAsp-nH6J-HkzTsx\"\nstatus = [\"ALLOCATABLE\"]\nflags = []\n"
                + "pe_start = 2048\npe_count = " + extents + "\n}\n}\nlogical_volumes {\n" + volume + " {\n"
                + "id = \"AtAuvT-jrD9-GFAU-xgIS-XWCr-f4xs-6CuLw6\"\nstatus = [\"READ\", \"WRITE\", \"VISIBLE\"]\n"
                + "flags = []\nsegment_count = 1\nsegment1 {\nstart_extent = 0\nextent_count = " + extents
                + "\ntype = \"striped\"\nstripe_count = 1\nstripes = [\n\"pv0\", 0\n]\n}\n}\n}\n}\n\0";
        byte[] metadata = text.getBytes(StandardCharsets.US_ASCII);
        ByteBuffer all = ByteBuffer.allocate(BYTES).order(ByteOrder.LITTLE_ENDIAN);
        all.position(LABEL_AT);
        all.put(bytes("LABELONE")).putLong(1).putInt(0).putInt(32).put(bytes("LVM2 001"));
        all.put(bytes("RZAuOKYTr6jiW075BvyAspnH6JHkzTsx")).putLong((extents + 1) * 512L * EXTENT_SECTORS);
        all.putLong(BYTES).putLong(0).putLong(0).putLong(0);
        all.putLong(METADATA_AT).putLong(BYTES - METADATA_AT);
        all.position(METADATA_AT);
        all.putInt(0).put(bytes(" LVM2 x[5A%r0N*>")).putInt(1);
        all.putLong(METADATA_AT).putLong(BYTES - METADATA_AT);
        all.putLong(TEXT_AT).putLong(metadata.length);
        all.position(METADATA_AT + TEXT_AT);
        return all.put(metadata).array();
    }

    private static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.US_ASCII);
    }
}
