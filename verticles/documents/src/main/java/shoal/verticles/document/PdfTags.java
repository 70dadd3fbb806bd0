package shoal.verticles.document;

import java.util.Collections;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.Map;
import java.util.Set;
import org.apache.pdfbox.cos.COSArray;
import org.apache.pdfbox.cos.COSBase;
import org.apache.pdfbox.cos.COSDictionary;
import org.apache.pdfbox.cos.COSInteger;
import org.apache.pdfbox.cos.COSName;
import org.apache.pdfbox.pdmodel.PDDocument;
import org.apache.pdfbox.pdmodel.PDPage;
import org.jspecify.annotations.Nullable;
import shoal.verticles.document.layout.Sheet;

/** The rows and cells of a tagged PDF (ISO 32000-1, 14.7). Browsers leave empty cells out, so tags say nothing about columns. */
final class PdfTags {
    /** Added to the rows' numbers at each table, so that two tables never look like one. */
    private static final int BETWEEN_TABLES = 100;

    private static final int MAX_DEPTH = 200;

    private final Map<COSDictionary, Map<Integer, Sheet.Tag>> byPage = new IdentityHashMap<>();
    private final Set<COSDictionary> seen = Collections.newSetFromMap(new IdentityHashMap<>());
    private int rows;
    private int cells;

    PdfTags(PDDocument pdf) {
        walk(pdf.getDocumentCatalog().getCOSObject().getDictionaryObject(COSName.STRUCT_TREE_ROOT), null, null, 0);
    }

    /** By the ids of marked content. */
    Map<Integer, Sheet.Tag> of(PDPage page) {
        return byPage.getOrDefault(page.getCOSObject(), Map.of());
    }

    /** Returns whether the node holds a table or a heading. A cell with one only lays the page out, as in e-mails. */
    private boolean walk(@Nullable COSBase node, @Nullable COSDictionary page, Sheet.@Nullable Tag tag, int depth) {
        boolean laysOut = false;
        if (node instanceof COSInteger id && page != null && tag != null) {
            byPage.computeIfAbsent(page, _ -> new HashMap<>()).put(id.intValue(), tag);
        } else if (node instanceof COSArray kids && depth < MAX_DEPTH) {
            for (int i = 0; i < kids.size(); i++) {
                laysOut |= walk(kids.getObject(i), page, tag, depth + 1);
            }
        } else if (node instanceof COSDictionary element && depth < MAX_DEPTH && seen.add(element)) {
            String type = element.getNameAsString(COSName.S, "");
            rows += type.equals("Table") ? BETWEEN_TABLES : type.equals("TR") ? 1 : 0;
            boolean isCell = type.equals("TD") || type.equals("TH");
            Sheet.Tag inner = isCell ? new Sheet.Tag(rows, cells++) : tag;
            laysOut = walk(
                    element.getDictionaryObject(COSName.K, COSName.MCID),
                    element.getCOSDictionary(COSName.PG) instanceof COSDictionary own ? own : page,
                    inner,
                    depth + 1);
            if (isCell && laysOut) {
                byPage.values().forEach(marks -> marks.values().removeAll(Collections.singleton(inner)));
            }
            laysOut |= type.matches("Table|H[12]");
        }
        return laysOut;
    }
}
