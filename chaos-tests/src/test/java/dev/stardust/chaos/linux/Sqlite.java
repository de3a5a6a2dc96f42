package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Operator;
import dev.stardust.chaos.lab.SharedLibraries;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/**
 * A sqlite3 shell that keeps running in a guest. Its database has the table {@code t}.
 *
 * @param files the prefix of its input and output files in the guest
 */
record Sqlite(Operator user, String vm, String database, String files) {
    private static final String CHECK = "select count(*) from t; pragma integrity_check;";

    /** Imports this machine's sqlite3 and busybox as the image "sqlite". */
    static void loadImage(Operator user) throws Exception {
        Path program = External.find("sqlite3").orElseThrow(() -> new AssertionError("install the package sqlite3"));
        Path directory = user.nodes().directory();
        List<Path> files =
                new ArrayList<>(SharedLibraries.of(List.of(program), directory).values());
        files.add(program);
        user.out("load -i " + ContainerArchive.withHostFiles(directory.resolve("sqlite.tar"), files));
    }

    /** Starts the shell, which opens the database at its first statement. */
    static Sqlite connect(Operator user, String vm, String database) throws Exception {
        String files = "/tmp/" + UUID.randomUUID();
        user.shell(
                vm,
                "busybox mkfifo %s.in; busybox setsid sqlite3 -cmd '.open %s' 0<>%1$s.in >>%1$s.out 2>&1 &"
                        .formatted(files, database));
        return new Sqlite(user, vm, database, files);
    }

    Sqlite inClone(String clone) {
        return new Sqlite(user, clone, database, files);
    }

    /** Returns the output and the errors. */
    String run(String sql) throws Exception {
        return user.shell(
                vm,
                ": >%s.out; printf '%%s\\n' '%s' '.print DONE' >%1$s.in; until grep -q DONE %1$s.out; do sleep 0.2; done; grep -v DONE %1$s.out; true"
                        .formatted(files, sql));
    }

    void disconnect() throws Exception {
        assertEquals("", run(".open :memory:"));
    }

    void assertRows(int rows) throws Exception {
        assertEquals(rows + "\nok\n", run(CHECK));
    }

    /** Waits until the database's previous VM has lost its lease. */
    void awaitRows(int rows) throws Exception {
        eventually(vm + " can use the database", () -> !run(CHECK).contains("disk I/O error"));
        assertRows(rows);
    }

    void insertAndCheck(int rows) throws Exception {
        assertEquals(rows + "\nok\n", run("insert into t values(randomblob(50000)); " + CHECK));
    }

    void assertRefused(String holder) throws Exception {
        String output = run(CHECK);
        assertTrue(output.contains("disk I/O error"), output);
        String event = "SQLite database " + database + " (disk I/O error): " + holder + " has it open";
        eventually("an event explains the refusal", () -> user.out("events").contains(event));
    }
}
