package shoal.verticles.document;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;

/** Writes small PDFs by hand, so that the reader is not judged by its own library. Each character of a text is one byte. */
public final class MadePdf {
    private MadePdf() {}

    public static byte[] saying(String text) {
        return of(List.of(line(72, 700, text)));
    }

    static String line(int x, int y, String text) {
        return "BT /F 12 Tf " + x + " " + y + " Td (" + text + ") Tj ET\n";
    }

    static byte[] of(List<String> pages) {
        return of(pages.stream().map(page -> stream("", page)).toList(), "", "", List.of());
    }

    static String stream(String entries, String content) {
        return "<<" + entries + " /Length " + content.length() + ">>\nstream\n" + content + "\nendstream";
    }

    /**
     * Font F is Helvetica with the ligature fi at code 1, and J a Japanese one that takes UCS-2. The file holds neither.
     *
     * @param further objects, numbered from 3
     */
    static byte[] of(List<String> streams, String inCatalog, String inResources, List<String> further) {
        return of(streams, inCatalog, inResources, "", further);
    }

    static byte[] of(List<String> streams, String inCatalog, String inResources, String inPage, List<String> further) {
        var objects = new ArrayList<>(List.of("<</Type/Catalog /Pages 2 0 R " + inCatalog + ">>", ""));
        objects.addAll(further);
        var kids = new StringBuilder();
        for (String stream : streams) {
            objects.add(stream);
            objects.add("<</Type/Page /Parent 2 0 R /Contents " + objects.size() + " 0 R " + inPage + ">>");
            kids.append(objects.size()).append(" 0 R ");
        }
        objects.set(1, """
                <</Type/Pages /Kids[%s] /Count %d /MediaBox[0 0 612 792] /Resources<<%s /Font<<
                /F<</Type/Font /Subtype/Type1 /BaseFont/Helvetica /Encoding<</BaseEncoding/WinAnsiEncoding /Differences[1/fi]>>>>
                /J<</Type/Font /Subtype/Type0 /BaseFont/HeiseiMin-W3 /Encoding/UniJIS-UCS2-H /DescendantFonts[<</Type/Font
                /Subtype/CIDFontType0 /BaseFont/HeiseiMin-W3 /CIDSystemInfo<</Registry(Adobe) /Ordering(Japan1) /Supplement 2>>>>]>>
                >>>>>>""".formatted(kids, streams.size(), inResources));
        var file = new StringBuilder("%PDF-1.4\n");
        var table = new StringBuilder("xref\n0 " + (objects.size() + 1) + "\n0000000000 65535 f \n");
        for (int i = 0; i < objects.size(); i++) {
            table.append("%010d 00000 n \n".formatted(file.length()));
            file.append(i + 1).append(" 0 obj\n").append(objects.get(i)).append("\nendobj\n");
        }
        return (file + table.toString() + "trailer\n<</Size " + (objects.size() + 1) + " /Root 1 0 R>>\nstartxref\n"
                        + file.length() + "\n%%EOF\n")
                .getBytes(StandardCharsets.ISO_8859_1);
    }
}
