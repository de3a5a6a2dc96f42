package dev.stardust.ops.cli.support;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import org.junit.jupiter.api.Test;

class TemplateTest {
    private static final String VMS =
            """
            [{"name": "web", "state": "running", "labels": {"a": "b"}, "disks": [{"image": "box"}]},
             {"name": "database", "state": "stopped", "exitCode": 4}]
            """;

    private static String printed(String template, String json) throws IOException {
        StringWriter out = new StringWriter();
        PrintWriter writer = new PrintWriter(out);
        new Template(template).print(writer, ApiClient.JSON.readTree(json));
        writer.flush();
        return out.toString();
    }

    @Test
    void printsALinePerItemWithStardustOrDockerFieldNames() throws IOException {
        assertEquals("web is running\ndatabase is stopped\n", printed("{{.Names}} is {{ .state }}", VMS));
        assertEquals("<no value>\n4\n", printed("{{.State.ExitCode}}", VMS));
        assertEquals(
                "map[a:b] {\"a\":\"b\"}\n",
                printed("{{.Labels}} {{json .Labels}}", VMS.replaceAll("(?s),\\s*\\{\"name\": \"d.*", "]")));
    }

    @Test
    void aTableHasTitles() throws IOException {
        assertEquals(
                "NAMES      STATUS\nweb        running\ndatabase   stopped\n",
                printed("table {{.Names}}\\t{{.Status}}", VMS));
    }

    @Test
    void rejectsTemplateActions() {
        assertThrows(CliException.class, () -> new Template("{{range .Mounts}}{{.Name}}{{end}}"));
    }
}
