package dev.stardust.ops.cli.support;

import com.fasterxml.jackson.databind.SerializationFeature;
import dev.stardust.ops.apiclient.ApiClient;
import java.io.IOException;
import java.io.PrintWriter;
import java.util.function.Consumer;
import picocli.CommandLine.Option;

/** Options that select the output format: table, JSON, names only or a template. */
public final class OutputOptions {
    enum Form {
        table,
        json
    }

    @Option(
            names = "-o",
            paramLabel = "FORMAT",
            defaultValue = "table",
            description = "Set the output format: table or json (default: table).")
    private Form form;

    @Option(
            names = {"-q", "--quiet"},
            description = "Print only names.")
    private boolean quiet;

    @Option(
            names = "--format",
            paramLabel = "TEMPLATE",
            description = "Print one line per item from a template with the fields of -o json, such as '{{.name}}"
                    + " {{.state}}'. The value json prints JSON.")
    private String template;

    public boolean quiet() {
        return quiet;
    }

    public boolean isTable() {
        return form == Form.table && template == null;
    }

    /** Prints {@code answer} as JSON, or lets {@code table} print it. */
    public void print(PrintWriter out, Object answer, Consumer<PrintWriter> table) {
        if (template != null && !template.equals("json")) {
            new Template(template).print(out, ApiClient.JSON.valueToTree(answer));
        } else if (form == Form.json || template != null) {
            try {
                out.println(ApiClient.JSON
                        .writer()
                        .with(SerializationFeature.INDENT_OUTPUT)
                        .writeValueAsString(answer));
            } catch (IOException e) {
                throw new IllegalStateException(e);
            }
        } else {
            table.accept(out);
        }
        out.flush();
    }
}
